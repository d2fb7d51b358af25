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
	// unansweredSince is when claims started to time out, whether or not a leader was known. Any
	// response resets it. lastProbe is when a probe last started or a claim last timed out.
	// lastTimeout and lastResponse are the times of the last timeout and the last response.
	unansweredSince, lastProbe, lastTimeout, lastResponse time.Time
	// interruptedSince is the start of the first claim that a quorum loss interrupted. Any response
	// resets it. lastInterruption is the time of the last loss that interrupted a claim.
	interruptedSince, lastInterruption time.Time
	// lastIsolated is the last time at which this node could reach no other voter.
	lastIsolated time.Time
	// sendingSince is the wall-clock time at which this node started to send without a quorum, or
	// zero.
	sendingSince time.Time
}

// mode describes how notifications are sent at one moment.
type mode struct {
	// degraded is set if there is no quorum. Notifications are then sent without claims, starting
	// at sendFrom.
	degraded bool
	sendFrom time.Time
	// gracePeriod is the longest time that a delivery waits for the quorum.
	gracePeriod time.Duration
	// quorumReturned is set if the node is still degraded, but the quorum is back and no claim has
	// timed out since it returned.
	quorumReturned bool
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
		peersSend:   !q.Held && q.Elsewhere,
		gracePeriod: s.gracePeriod(q), isolated: !s.lastIsolated.IsZero() && now.Sub(s.lastIsolated) < isolationTTL,
		stable: !s.heldSince.IsZero() && now.Sub(s.heldSince) >= claimTimeout,
	}
	since := s.lostAt
	if since.IsZero() || !s.sendingSince.IsZero() && !s.unansweredSince.IsZero() && s.unansweredSince.Before(since) {
		since = s.unansweredSince
	}
	if since.IsZero() {
		if m.stable || !s.lastResponse.Before(s.heldSince) {
			s.setSending(false, q)
		}
		return m
	}
	m.stable = false
	m.sendFrom = since.Add(m.gracePeriod)
	if s.lostAt.IsZero() && now.Before(m.sendFrom) {
		// The leader has not responded yet. Keep claiming during the grace period.
		return m
	}
	m.degraded, m.quorumReturned = true, q.Held && s.lastTimeout.Before(s.heldSince)
	if !now.Before(m.sendFrom) {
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
// calls. Claim timeouts are forgotten once the quorum has been back for claimTimeout; otherwise a
// node with nothing to claim would stay degraded.
func (s *quorumState) update(q model.Quorum, now time.Time) {
	if !q.Held {
		s.heldSince = time.Time{}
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
	if s.lastTimeout.Before(s.heldSince) && now.Sub(s.heldSince) >= claimTimeout {
		// The claims timed out because of the loss, which is over.
		s.unansweredSince, s.interruptedSince = time.Time{}, time.Time{}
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
	if degraded {
		s.sendingSince = s.now()
		s.logger.Warn("No quorum; sending notifications without claims, duplicates are possible",
			"reachable", q.Reachable, "voters", q.Voters, "quorum_held", q.Held)
	} else {
		s.logger.Info("Quorum restored; claiming notifications again", "after", s.now().Sub(s.sendingSince))
		s.sendingSince = time.Time{}
	}
}

// markDegradedSend records that a message is about to be sent without a quorum.
func (s *quorumState) markDegradedSend(q model.Quorum) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setSending(true, q)
}

// degradedSince returns the wall-clock time at which this node started to send without a quorum, or
// zero.
func (s *quorumState) degradedSince() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sendingSince
}

// claimTimedOut records that a claim got no response in time.
func (s *quorumState) claimTimedOut(proposedAt time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recordTimeout(proposedAt)
}

// claimInterrupted records that a claim got no response because the quorum was lost. A single loss
// interrupts all claims in flight, and says nothing about later claims. But if a second loss comes
// before any response, claims are evidently not getting through, so they count as timed out.
func (s *quorumState) claimInterrupted(proposedAt time.Time, q model.Quorum) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	loss := now.Add(-s.age(q.LostAt.Time))
	isNewLoss, isLongAfter := loss.Sub(s.lastInterruption) > sameLossTolerance, loss.Sub(s.lastInterruption) > s.gracePeriod(q)
	s.lastInterruption = loss
	switch {
	case !s.unansweredSince.IsZero():
		s.recordTimeout(proposedAt)
	case s.interruptedSince.IsZero() || isLongAfter:
		s.interruptedSince, s.lastTimeout = proposedAt, now
	case isNewLoss:
		s.recordTimeout(s.interruptedSince)
	}
}

// recordTimeout records that claims have timed out since the given time. The caller must hold s.mu.
func (s *quorumState) recordTimeout(since time.Time) {
	if s.unansweredSince.IsZero() {
		s.unansweredSince = since
	}
	s.lastProbe = time.Now()
	s.lastTimeout = s.lastProbe
}

// claimAnswered records that the ledger has responded.
func (s *quorumState) claimAnswered() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unansweredSince, s.interruptedSince, s.lastResponse = time.Time{}, time.Time{}, time.Now()
}

// mayProbe reports whether a probe is due. While claims time out, one claim per claimTimeout is
// still tried, to find out when the ledger responds again.
func (s *quorumState) mayProbe(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isProbeDue(now)
}

// startProbe is like mayProbe, but returns true for only one caller, which must then claim.
func (s *quorumState) startProbe(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isProbeDue(now) {
		return false
	}
	s.lastProbe = now
	return true
}

func (s *quorumState) isProbeDue(now time.Time) bool {
	return s.lostAt.IsZero() && !s.unansweredSince.IsZero() && now.Sub(s.lastProbe) >= claimTimeout
}
