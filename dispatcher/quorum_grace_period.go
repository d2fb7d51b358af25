package dispatcher

import (
	"log/slog"
	"sync"
	"time"

	"tocsin/fsm/model"
)

// claimTimeout is how long a node waits for the response to a claim, a settlement or a release.
const claimTimeout = 3 * time.Second

// quorumState tracks whether this node has a quorum, and since when. Grace periods are counted from
// the loss of the quorum, so they delay notifications once per loss, not once per notification
// (I10).
type quorumState struct {
	peerTimeout time.Duration
	now         func() time.Time
	logger      *slog.Logger

	mu sync.Mutex // guards the fields below
	// lostAt is the monotonic time at which the quorum was lost, or zero while it is held.
	// heldSince is when it was last regained, or zero while it is lost.
	lostAt, heldSince time.Time
	// lastSlow is when Raft was last found to be slow. lastBypass is when a message was last sent
	// without a claim despite a quorum.
	lastSlow, lastBypass time.Time
	// lastIsolated is the last time at which this node could reach no other voter.
	lastIsolated time.Time
	// sendingSince is the wall-clock time at which this node started to send without a quorum, or
	// zero.
	sendingSince time.Time
}

// mode describes how notifications are sent at one moment.
type mode struct {
	// degraded is set if there is no quorum, and lostAt is when it was lost.
	degraded bool
	lostAt   time.Time
	// gracePeriod is how long a message waits for the ledger.
	gracePeriod time.Duration
	// inTouch is model.Quorum.InTouch. slow is set if, within the last grace period, a claim got no
	// response despite a quorum, or the quorum was missing although all nodes responded.
	inTouch, slow bool
	// stable is set if the quorum has been held for at least claimTimeout, so that claims can be
	// expected to get a response.
	stable bool
	// peersSend is set if this node has no quorum, but other nodes have both a quorum and this
	// node's alerts. They notify, and this node does not.
	peersSend bool
	// isolated is set if this node cannot reach any other voter, or could not until recently.
	isolated bool
}

// mode records the quorum q, and returns the sending mode at the given time.
func (s *quorumState) mode(q model.Quorum, now time.Time) mode {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.update(q, now)
	m := mode{
		degraded: !q.Held, lostAt: s.lostAt, gracePeriod: s.gracePeriod(q), peersSend: !q.Held && q.Elsewhere, inTouch: q.InTouch,
		stable:   q.Held && now.Sub(s.heldSince) >= claimTimeout,
		isolated: now.Sub(s.lastIsolated) < isolationTTL,
	}
	m.slow = now.Sub(s.lastSlow) < m.gracePeriod
	switch {
	case q.Held && now.Sub(s.lastBypass) >= m.gracePeriod:
		s.setSending(false, q)
	case m.degraded && now.Sub(s.lostAt) >= m.gracePeriod:
		s.setSending(true, q)
	}
	return m
}

// healDelay is how long a cluster needs after a partition heals before it responds to claims. It
// covers reconnecting, an election and a heartbeat.
const healDelay = 2500 * time.Millisecond

// gracePeriod returns how long notifications are paused after the quorum is lost.
//
// Other nodes may still have a quorum and notify. It takes time to find out: gossip needs up to ten
// seconds to notice an unreachable node, and an unresponsive leader is usually being replaced. So
// the period covers the peer timeout. It is shorter for the only voter of a cluster, which has no
// peers to wait for. A node that does not know the voters yet gets the full period, because it may
// be a member of a larger cluster that has lost its Raft log.
func (s *quorumState) gracePeriod(q model.Quorum) time.Duration {
	if q.Voters != 1 {
		return max(claimTimeout, s.peerTimeout+healDelay)
	}
	return claimTimeout
}

// isolationTTL is how long an isolated node keeps that status after it reaches a peer again,
// because their alerts may not be in sync yet.
const isolationTTL = 15 * time.Second

// update records whether there is a quorum. Each loss gets its own grace period, because peers may
// have sent while the quorum was back. That holds even if the quorum came and went between two
// calls.
func (s *quorumState) update(q model.Quorum, now time.Time) {
	if !q.Held {
		s.heldSince = time.Time{}
		if q.InTouch {
			s.lastSlow = now // only slow disks cost the quorum on a sound network
		}
		if at := now.Add(-s.age(q.LostAt.Time)); s.lostAt.IsZero() || at.Sub(s.lostAt) > sameLossTolerance {
			s.lostAt = at
		}
		if q.Elsewhere {
			// The peers notify. The grace period starts when they become unreachable.
			s.lostAt = later(s.lostAt, now.Add(-s.age(q.ElsewhereAt)))
		}
		if q.Reachable <= 1 && (q.Voters > 1 || q.Voters == 0 && now.Sub(s.lostAt) >= claimTimeout) {
			// Zero voters means that they are unknown. That is normal for a moment after a start,
			// so it counts as isolation only after claimTimeout.
			s.lastIsolated = now
		}
		return
	}
	s.lostAt = time.Time{}
	if s.heldSince.IsZero() {
		s.heldSince = now
	}
}

// sameLossTolerance is how much two values of LostAt may differ and still describe the same loss.
const sameLossTolerance = 100 * time.Millisecond

// age returns the time since the given wall-clock time, clamped to between zero and one hour.
func (s *quorumState) age(at time.Time) time.Duration {
	if at.IsZero() {
		return 0
	}
	return min(max(0, s.now().Sub(at)), time.Hour)
}

// setSending records and logs the start or the end of sending without a quorum. The caller must
// hold s.mu.
func (s *quorumState) setSending(degraded bool, q model.Quorum) {
	if degraded == !s.sendingSince.IsZero() {
		return
	}
	if !degraded {
		s.logger.Info("Quorum restored; claiming notifications again", "after", s.now().Sub(s.sendingSince))
		s.sendingSince = time.Time{}
		return
	}
	s.sendingSince = s.now()
	if q.Held {
		s.logger.Warn("Raft responds too slowly; sending notifications without claims, duplicates are possible; check the disks")
	} else {
		s.logger.Warn("No quorum; sending notifications without claims, duplicates are possible", "reachable", q.Reachable, "voters", q.Voters)
	}
}

// markDegradedSend records that a message is about to be sent without a quorum.
func (s *quorumState) markDegradedSend(q model.Quorum) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q.Held {
		s.lastBypass = time.Now()
	}
	s.setSending(true, q)
}

// degradedSince returns the wall-clock time at which this node started to send without a quorum, or
// zero.
func (s *quorumState) degradedSince() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sendingSince
}

// markSlow records that a claim got no response despite a quorum.
func (s *quorumState) markSlow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastSlow = time.Now()
}
