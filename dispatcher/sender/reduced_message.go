package sender

import (
	"context"
	"errors"
	"slices"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// A message may have late alerts: ones that have ended, and that the receiver has never accepted. One of them
// can be the reason why it fails. A failure does not show that, so this file finds out: right after the whole
// message has failed, it sends the rest once. In an outage that fails too, and the message stays whole.

// ReducedMessage is what remains of a message without its late alerts.
type ReducedMessage struct {
	Firing model.AlertSet
	// Compose returns it as a message of its own, or nil if that is no longer due.
	Compose func() *Outgoing
}

// errBlocksFiring aborts a send that hangs while a message without its late alerts could be sent.
var errBlocksFiring = errors.New("the receiver did not respond to a message with ended alerts, and a live alert is waiting")

// failure describes a failed send that one of its alerts may have caused.
type alertFailure struct {
	tick time.Time
	// notBefore is the end of the back-off that it has caused in the ledger, or 0.
	notBefore model.Millis
}

// trial describes a live part that has failed as well.
type reducedFailure struct {
	firing model.AlertSet
	tick   time.Time
	status int
	hung   bool
}

// mayBeCausedByAlert reports whether one of its alerts can have made a send fail. They can even make the
// receiver hang or crash, but they don't make it unreachable, or ask for fewer requests.
func mayBeCausedByAlert(res notify.Result) bool {
	isThrottled := res.RetryAfter > 0 || res.IsThrottled()
	isUnreachable := res.Retryable && (res.Unsent || res.Unreached)
	return res.Err != nil && !isThrottled && !isUnreachable
}

// sendOrReduce sends the message, and then its live part if that may fare better. If the part is delivered, it
// replaces out.
func (s *Sender) sendOrReduce(l *lease, f *fence, out *Outgoing, renew func(context.Context) error) notify.Result {
	res := s.sendWithLease(l, f, out, renew)
	if out.Reduced == nil || !mayBeCausedByAlert(res) || f.closed.Load() || s.state.backoff.reducedFailure.explains(out, res) {
		return res
	}
	// Nothing delays this attempt, and it is not repeated. A receiver that recovered meanwhile would get two messages.
	reduced := out.Reduced.Compose()
	if reduced == nil {
		return res
	}
	reduced.singleAttempt = true
	second := s.sendWithLease(l, f, reduced, renew)
	if second.Err == nil {
		reduced.markDuplicate(out.failureCause)
		*out = *reduced
		return second
	}
	s.state.backoff.reducedFailure = &reducedFailure{firing: out.Reduced.Firing, tick: out.tick, status: second.Status, hung: reduced.isSlow()}
	if !second.Unsent && out.failureCause != model.CauseFailed {
		out.failureCause = reduced.failureCause
	}
	res.Unsent = res.Unsent && second.Unsent
	res.Retryable = res.Retryable || second.Retryable
	res.RetryAfter = second.RetryAfter
	return res
}

// explains reports whether t, which may be nil, has shown that out fails like this without its late alerts too.
// A quick trial is repeated at each tick, because the outage may have hidden a second cause. A slow one is not: the
// receiver would too often recover while the whole message hangs.
func (f *reducedFailure) explains(out *Outgoing, res notify.Result) bool {
	if out.isSlow() {
		return f.hasHung(out.Reduced)
	}
	return f != nil && f.tick.Equal(out.tick) && f.status == res.Status
}

// hasHung reports whether t, which may be nil, was a slow trial of part.
func (f *reducedFailure) hasHung(reduced *ReducedMessage) bool {
	return f != nil && f.hung && slices.Equal(f.firing, reduced.Firing)
}

// hangTimeout is how long a send may keep a live alert waiting. A receiver often acts on an aborted request, so it must
// exceed the time that a slow one takes. An alert can wait for two such sends.
const hangTimeout = 25 * time.Second

// abortCheck returns a function that reports whether a send of out should be aborted, given how long it has lasted.
// The function is safe for concurrent use.
func (s *Sender) abortCheck(out *Outgoing) func(took time.Duration) bool {
	mayTryReduced := out.Reduced != nil && !s.state.backoff.reducedFailure.hasHung(out.Reduced)
	blocksNewAlert := out.BlocksNewAlert
	return func(took time.Duration) bool {
		isOverdue := took >= max(hangTimeout, s.node.timeouts.get(s.integrationKey()))
		return isOverdue && (mayTryReduced || blocksNewAlert != nil && blocksNewAlert())
	}
}

// skipsBackoff reports whether the back-off may be due to alerts that p can do without. The first attempt of a tick
// then ignores it. The ledger does not say whether it is a Retry-After, so only the node that caused it may do
// so, or a node that has lost its memory of that.
func (s *Sender) skipsBackoff(p *Plan) bool {
	if !p.OutlivesFailure {
		return false
	}
	b := &s.state.backoff
	if b.lastSend.IsZero() {
		return s.hasHadTurn(p)
	}
	f := b.alertFailure
	return f != nil && !f.tick.Equal(p.tick) && (p.Entry.NotBefore == f.notBefore || p.Entry.NotBefore == 0)
}
