package turn

import (
	"time"

	"tocsin/fsm/model"
)

const (
	// ClaimTimeout is how long a node waits for the response to a claim, a settlement or a release.
	ClaimTimeout = 3 * time.Second
	// healDelay is how long a cluster needs after a partition heals before it responds to claims. It
	// covers reconnecting, an election and a heartbeat.
	healDelay = 2500 * time.Millisecond
	// isolationTTL is how long an isolated node keeps that status after it reaches a peer again,
	// because their alerts may not be in sync yet.
	isolationTTL = 15 * time.Second
	// sameLossTolerance is how much two values of LostAt may differ and still describe the same loss.
	sameLossTolerance = 100 * time.Millisecond
	// AdmissionTimeout is how long after its start a new node may leave notifications to a member (I28).
	// It covers an automatic recovery, and the time that Kubernetes takes to update a Secret in all pods.
	AdmissionTimeout = 2 * time.Minute
	// memberSeenTTL is how long a new node counts on a member after its last response.
	memberSeenTTL = 10 * time.Second
)

// Mode describes how a node sends notifications at one moment.
type Mode struct {
	// NoQuorum is set if this node has no quorum, and LostAt is when it was lost.
	NoQuorum bool
	LostAt   time.Time
	// Stable is set if the quorum has been held for at least ClaimTimeout, so that claims can be
	// expected to get a response.
	Stable bool
	// PeersSend is set if this node has no quorum, but other nodes have both a quorum and this
	// node's alerts, or if MemberSendsUntil is set. They notify, and this node does not.
	PeersSend bool
	// MemberSendsUntil is set while this node has not joined the cluster yet, and leaves notifications to a member
	// that may lack its alerts. It is the latest time at which that ends.
	MemberSendsUntil time.Time
	// Isolated is set if this node cannot reach any other voter, or could not until recently.
	Isolated bool
	// InTouch is model.Quorum.InTouch: all nodes respond, and this node knows their silences.
	InTouch bool
	// Slow is set if, within the last grace period, a claim got no response despite a quorum, or the
	// quorum was missing for longer than an election although all nodes responded.
	Slow bool
	// GracePeriod is how long a message waits for the ledger before it is sent without a claim. PeerTimeout is then
	// the time between two nodes' turns.
	GracePeriod, PeerTimeout time.Duration
}

// Tracker records whether a node has a quorum, and since when. Grace periods are counted from the
// loss of the quorum, so they delay notifications once per loss, not once per notification (I10).
// It is not safe for concurrent use.
type Tracker struct {
	// PeerTimeout is the value of --cluster.peer-timeout.
	PeerTimeout time.Duration
	// StartedAt is the start of AdmissionTimeout.
	StartedAt time.Time

	// lostAt is when the quorum was lost, or zero while it is held. heldSince is when it was last
	// regained, or zero while it is lost.
	lostAt, heldSince time.Time
	// lastSlow is when Raft was last found to be slow.
	lastSlow time.Time
	// lastIsolated is the last time at which this node could reach no other voter.
	lastIsolated time.Time
}

// Observe records the quorum q, and returns the resulting mode. wall is the current time on the
// clock that the times in q come from.
func (t *Tracker) Observe(q model.Quorum, now, wall time.Time) Mode {
	if q.Held {
		t.lostAt = time.Time{}
		if t.heldSince.IsZero() {
			t.heldSince = now
		}
	} else {
		t.observeLoss(q, now, wall)
	}
	grace := t.gracePeriod(q)
	m := Mode{
		NoQuorum: !q.Held, LostAt: t.lostAt, GracePeriod: grace, PeerTimeout: t.PeerTimeout,
		Stable:    q.Held && now.Sub(t.heldSince) >= ClaimTimeout,
		PeersSend: !q.Held && q.Elsewhere,
		Isolated:  now.Sub(t.lastIsolated) < isolationTTL,
		InTouch:   q.InTouch,
		Slow:      now.Sub(t.lastSlow) < grace,
	}
	end := t.StartedAt.Add(AdmissionTimeout)
	memberResponds := !q.MemberSeenAt.IsZero() && age(q.MemberSeenAt, wall) < memberSeenTTL
	noKnownQuorum := m.NoQuorum && !m.PeersSend
	if noKnownQuorum && memberResponds && now.Before(end) {
		m.PeersSend = true
		m.MemberSendsUntil = end
	}
	return m
}

// observeLoss records that there is no quorum. Each loss gets its own grace period, because peers may have sent while
// the quorum was back. That is so even if the quorum came and went between two calls.
func (t *Tracker) observeLoss(q model.Quorum, now, wall time.Time) {
	t.heldSince = time.Time{}
	if at := now.Add(-age(q.LostAt.Time, wall)); t.lostAt.IsZero() || at.Sub(t.lostAt) > sameLossTolerance {
		t.lostAt = at
	}
	if q.Elsewhere {
		// The peers notify. The grace period starts when they become unreachable.
		t.lostAt = model.MaxTime(t.lostAt, now.Add(-age(q.ElsewhereAt, wall)))
	}
	if !q.MemberSeenAt.IsZero() {
		// A new node likewise waits for a member, which may only be restarting, but not beyond AdmissionTimeout.
		latestStart := t.StartedAt.Add(AdmissionTimeout - t.gracePeriod(q))
		t.lostAt = model.MaxTime(t.lostAt, model.MinTime(now.Add(-age(q.MemberSeenAt, wall)), latestStart))
	}
	if q.InTouch && now.Sub(t.lostAt) >= healDelay {
		t.lastSlow = now // on a sound network, only slow disks make an election take this long
	}
	if isIsolated(q, now.Sub(t.lostAt)) {
		t.lastIsolated = now
	}
}

// isIsolated reports whether a node that has had no quorum for lostFor reaches no other voter.
func isIsolated(q model.Quorum, lostFor time.Duration) bool {
	switch q.Voters {
	case 0: // they are unknown, which is normal for a moment after a start
		return lostFor >= ClaimTimeout
	case 1:
		return q.NonVoter && q.Reachable == 0
	default:
		return q.Reachable <= 1
	}
}

// MarkSlow records that a claim got no response despite a quorum.
func (t *Tracker) MarkSlow(now time.Time) { t.lastSlow = now }

// gracePeriod returns how long notifications are paused after the quorum is lost.
//
// Other nodes may still have a quorum and notify. It takes time to find out: gossip needs up to ten
// seconds to notice an unreachable node, and an unresponsive leader is usually being replaced. So
// the period covers the peer timeout. It is shorter for the only voter of a cluster, which has no
// peers to wait for. A node that does not know the voters yet gets the full period, because it may
// be a member of a larger cluster that has lost its Raft log.
func (t *Tracker) gracePeriod(q model.Quorum) time.Duration {
	if q.Voters != 1 || q.NonVoter {
		return max(ClaimTimeout, t.PeerTimeout+healDelay)
	}
	return ClaimTimeout
}

// age returns the time from at to wall, clamped to between zero and one hour. The age of the zero time is zero.
func age(at, wall time.Time) time.Duration {
	if at.IsZero() {
		return 0
	}
	return min(max(0, wall.Sub(at)), time.Hour)
}
