package dispatcher

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/fsm/model"
)

// claimTimeout is how long a node waits for the answer to a claim before it sends without
// a quorum.
const claimTimeout = 3 * time.Second

// quorumState tracks whether this node has a quorum, and since when. All grace periods are
// counted from the loss of the quorum, so each is paid once a loss and not once a
// notification (I10).
type quorumState struct {
	peerTimeout time.Duration
	now         func() time.Time
	logger      *slog.Logger

	mu sync.Mutex // guards what follows
	// lostAt is when the quorum was lost, by the monotonic clock; zero while there is one.
	// heldSince is since when there has been one without a break; zero while there is none.
	lostAt, heldSince time.Time
	// unansweredSince is since when claims have timed out, whether or not a leader was known;
	// zero after an answer. lastProbe is when a claim was last begun or timed out,
	// lastTimeout when one last timed out, lastAnswer when one was last answered.
	unansweredSince, lastProbe, lastTimeout, lastAnswer time.Time
	// interruptedSince is the start of the first claim that a loss of the quorum interrupted,
	// with no answer since. interruptedBy is when the quorum was lost the last time that
	// this happened.
	interruptedSince, interruptedBy time.Time
	// lastIsolated is when this node last reached no other voter.
	lastIsolated time.Time
	// sendingSince is since when this node has sent without a quorum, by the wall clock; zero
	// while it does not.
	sendingSince time.Time
}

// mode is how notifications are sent at the moment.
type mode struct {
	// degraded: there is no quorum. From sendFrom on notifications are sent without claims.
	degraded bool
	sendFrom time.Time
	// gracePeriod is how long a delivery waits for the quorum at most.
	gracePeriod time.Duration
	// returned: the node is still degraded, but it has a quorum again under which no claim has timed out.
	returned bool
	// stable: there has been a quorum for long enough to answer a claim.
	stable bool
	// othersSend: this node has no quorum, but other nodes have, and they have this node's
	// alerts. So they notify, and this node does not.
	othersSend bool
	// isolated: this node reaches no other voter, or did not until a moment ago.
	isolated bool
}

// mode returns how notifications are sent at now, given the quorum q.
func (s *quorumState) mode(q model.Quorum, now time.Time) mode {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.update(q, now)
	m := mode{
		othersSend:  !q.Held && q.Elsewhere,
		gracePeriod: s.gracePeriod(q), isolated: !s.lastIsolated.IsZero() && now.Sub(s.lastIsolated) < isolationMemory,
		stable: !s.heldSince.IsZero() && now.Sub(s.heldSince) >= claimTimeout,
	}
	since := s.lostAt
	if since.IsZero() || !s.sendingSince.IsZero() && !s.unansweredSince.IsZero() && s.unansweredSince.Before(since) {
		since = s.unansweredSince
	}
	if since.IsZero() {
		if m.stable || !s.lastAnswer.Before(s.heldSince) {
			s.setSending(false, q)
		}
		return m
	}
	m.stable = false
	m.sendFrom = since.Add(m.gracePeriod)
	if s.lostAt.IsZero() && now.Before(m.sendFrom) {
		// There is a leader that has not answered yet: keep claiming during the grace period.
		return m
	}
	m.degraded, m.returned = true, q.Held && s.lastTimeout.Before(s.heldSince)
	if !now.Before(m.sendFrom) {
		s.setSending(true, q)
	}
	return m
}

// healTime is what a cluster needs, after the network is back, before it answers claims:
// connections, an election, a heartbeat.
const healTime = 2500 * time.Millisecond

// gracePeriod returns how long notifications are paused after the quorum is lost. It covers
// the peer timeout, because the others may still have a quorum and notify: gossip needs up
// to ten seconds to notice that a node is unreachable, and a leader that does not answer
// is mostly being replaced. Only the single voter of a cluster need not wait for others. A
// node that does not know the voters yet waits, too: it may have lost its Raft log.
func (s *quorumState) gracePeriod(q model.Quorum) time.Duration {
	if q.Voters != 1 {
		return max(claimTimeout, s.peerTimeout+healTime)
	}
	return claimTimeout
}

// isolationMemory is how long a node still counts as isolated after it has reached another:
// until then its alerts may not be in sync with theirs.
const isolationMemory = 15 * time.Second

// update records whether there is a quorum. Each loss has a grace period of its own, even if
// nobody asked in between, because the others may have sent while the quorum was back.
// Claims that timed out are forgotten once the quorum has been back for a claimTimeout: a
// node with nothing to claim would stay degraded otherwise.
func (s *quorumState) update(q model.Quorum, now time.Time) {
	if !q.Held {
		s.heldSince = time.Time{}
		if at := now.Add(-s.age(q.LostAt.Time)); s.lostAt.IsZero() || at.Sub(s.lostAt) > sameLoss {
			s.lostAt = at
		}
		if q.Elsewhere {
			// The others notify. The grace period begins when they become unreachable.
			s.lostAt = later(s.lostAt, now.Add(-s.age(q.ElsewhereAt)))
		}
		if q.Reachable <= 1 && (q.Voters > 1 || q.Voters == 0 && now.Sub(s.lostAt) >= claimTimeout) {
			// A node that has just started does not know the voters for a moment.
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

// sameLoss is how much two reports of LostAt may differ and still mean the same loss.
const sameLoss = 100 * time.Millisecond

// age returns how long ago a moment of the cluster's clock was, at most an hour.
func (s *quorumState) age(at time.Time) time.Duration {
	if at.IsZero() {
		return 0
	}
	return min(max(0, s.now().Sub(at)), time.Hour)
}

// setSending logs the beginning and the end of sending without a quorum, once each.
func (s *quorumState) setSending(degraded bool, q model.Quorum) {
	if degraded == !s.sendingSince.IsZero() {
		return
	}
	if degraded {
		s.sendingSince = s.now()
		s.logger.Warn("no quorum: notifications are sent without it, and may be sent twice",
			"reachable", q.Reachable, "voters", q.Voters, "quorum_held", q.Held)
	} else {
		s.logger.Info("quorum is back: notifications are claimed again", "after", s.now().Sub(s.sendingSince))
		s.sendingSince = time.Time{}
	}
}

// sendsDegraded records that a message is about to be sent without a quorum.
func (s *quorumState) sendsDegraded(q model.Quorum) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setSending(true, q)
}

// degradedSince returns since when this node has sent without a quorum, by its wall clock;
// zero if it does not.
func (s *quorumState) degradedSince() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sendingSince
}

// claimTimedOut records that a claim proposed at began got no answer in time.
func (s *quorumState) claimTimedOut(began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timedOut(began)
}

// claimInterrupted records that a claim proposed at began got no answer because the quorum
// was lost. One loss interrupts all claims in flight, which says nothing about later
// claims. But when the next loss, too, comes before any answer, claims do not get
// through, and count as timed out.
func (s *quorumState) claimInterrupted(began time.Time, q model.Quorum) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	loss := now.Add(-s.age(q.LostAt.Time))
	another, late := loss.Sub(s.interruptedBy) > sameLoss, loss.Sub(s.interruptedBy) > s.gracePeriod(q)
	s.interruptedBy = loss
	switch {
	case !s.unansweredSince.IsZero():
		s.timedOut(began)
	case s.interruptedSince.IsZero() || late:
		s.interruptedSince, s.lastTimeout = began, now
	case another:
		s.timedOut(s.interruptedSince)
	}
}

// timedOut needs the lock.
func (s *quorumState) timedOut(since time.Time) {
	if s.unansweredSince.IsZero() {
		s.unansweredSince = since
	}
	s.lastProbe = time.Now()
	s.lastTimeout = s.lastProbe
}

// claimAnswered records that the ledger has answered.
func (s *quorumState) claimAnswered() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unansweredSince, s.interruptedSince, s.lastAnswer = time.Time{}, time.Time{}, time.Now()
}

// mayProbe reports whether a claim may be tried although claims time out, to find out when
// they are answered again: one every claimTimeout.
func (s *quorumState) mayProbe(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.probeIsDue(now)
}

// startProbe is mayProbe for the caller that then claims: it gets true once.
func (s *quorumState) startProbe(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.probeIsDue(now) {
		return false
	}
	s.lastProbe = now
	return true
}

func (s *quorumState) probeIsDue(now time.Time) bool {
	return s.lostAt.IsZero() && !s.unansweredSince.IsZero() && now.Sub(s.lastProbe) >= claimTimeout
}

// sourceLiveness decides whether an alert that only timed out is resolved. An alert times out
// when its Prometheus stops posting it; a node that is cut off gets no posts either, so for
// it the timeout means nothing (I17).
type sourceLiveness struct {
	inSync func() bool
	// lastPost is when a Prometheus last posted, by the wall clock in nanoseconds; the start
	// of the process before that. outOfSyncSince is since when this node's alerts have not been
	// in sync with the others', in monotonic nanoseconds since started; 0 while they are.
	lastPost       atomic.Int64
	started        time.Time
	outOfSyncSince atomic.Int64
}

func newSourceLiveness(inStep func() bool, started time.Time) *sourceLiveness {
	l := &sourceLiveness{inSync: inStep, started: time.Now()}
	l.lastPost.Store(started.UnixNano())
	return l
}

// posted records that a Prometheus has posted alerts.
func (l *sourceLiveness) posted(wall time.Time) { l.lastPost.Store(wall.UnixNano()) }

// syncTimeout is how long a node with a quorum may take to get its alerts in sync. After that
// the exchange counts as broken, and timeouts count again.
const syncTimeout = 30 * time.Second

// ignoreTimeouts reports whether alerts that only timed out must not be notified as
// resolved: this node is isolated, or its alerts are not in sync with the others'.
func (l *sourceLiveness) ignoreTimeouts(m mode, now time.Time) bool {
	if m.isolated {
		return true
	}
	if l.inSync() {
		l.outOfSyncSince.Store(0)
		return false
	}
	at := max(1, int64(now.Sub(l.started)))
	l.outOfSyncSince.CompareAndSwap(0, at)
	return m.degraded || time.Duration(at-l.outOfSyncSince.Load()) < syncTimeout
}

// asOf returns the time at which timeouts and inhibition are evaluated. On an isolated node
// that is the time of the last post: when all sources go silent at once, it is more likely
// the node that is cut off, so alerts and what they inhibit stay as they were.
func (l *sourceLiveness) asOf(m mode, wall time.Time) time.Time {
	if !m.isolated {
		return wall
	}
	if last := time.Unix(0, l.lastPost.Load()); last.Before(wall) {
		return last
	}
	return wall
}
