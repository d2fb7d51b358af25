package sender

import (
	"context"
	"errors"
	"slices"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// An alert is late if it resolved before the receiver accepted any message with it. Tocsin still sends such an alert,
// which can do harm. Suppose that a webhook rejects every message with alert A, because of one of its labels. A
// resolves, and later B fires in the same group. Alertmanager would drop A and deliver B, so A must not block B here.
//
// An error does not show which alert caused it. So right after the full message has failed, the sender tries the
// reduced message, which has only B, once. In an outage that fails too, and the full message is retried as usual.

// ReducedMessage is what remains of a message without its late alerts.
type ReducedMessage struct {
	Firing model.AlertSet
	// Compose builds the reduced message. It returns nil if that is no longer due.
	Compose func() *Outgoing
}

// errBlocksFiring aborts a hanging send with late alerts, so that a firing alert can be sent without them.
var errBlocksFiring = errors.New("the receiver did not respond to a message with ended alerts, and a live alert is waiting")

// alertFailure describes a failed send that one of its alerts may have caused.
type alertFailure struct {
	tick time.Time
	// notBefore is the end of the back-off that this failure has set in the ledger, or 0.
	notBefore model.Millis
}

// reducedFailure describes a reduced message that failed too, so the late alerts were not the only cause.
type reducedFailure struct {
	firing model.AlertSet
	tick   time.Time
	status int
	hung   bool
}

// mayBeCausedByAlert reports whether a send has failed in a way that one of its alerts could cause. An alert can even
// make the receiver hang or crash, but cannot make it unreachable, or make it ask for fewer requests.
func mayBeCausedByAlert(res notify.Result) bool {
	isThrottled := res.RetryAfter > 0 || res.IsThrottled()
	isUnreachable := res.Retryable && (res.Unsent || res.Unreached)
	return res.Err != nil && !isThrottled && !isUnreachable
}

// sendOrReduce sends out, and then its reduced message if the late alerts may have made out fail. If the reduced
// message is delivered, it replaces out. If both fail, the result combines the two failures.
func (s *Sender) sendOrReduce(l *lease, f *fence, out *Outgoing, renew func(context.Context) error) notify.Result {
	res := s.sendWithLease(l, f, out, renew)
	if out.Reduced == nil || !mayBeCausedByAlert(res) || f.closed.Load() || s.state.backoff.reducedFailure.explains(out, res) {
		return res
	}
	// This attempt is neither delayed nor repeated. If the receiver recovered from an outage in the meantime, it
	// would get two messages: the reduced one, and then the full one.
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

// explains reports whether f, which may be nil, has already shown that out fails like this even without its late
// alerts. After a quick failure, the reduced message is tried again at each tick, because an outage may have hidden a
// bad alert. After a hang it is not: the receiver would too often recover while the full message hangs, and get both.
func (f *reducedFailure) explains(out *Outgoing, res notify.Result) bool {
	if out.isSlow() {
		return f.hasHung(out.Reduced)
	}
	return f != nil && f.tick.Equal(out.tick) && f.status == res.Status
}

// hasHung reports whether f, which may be nil, was a slow failure of a message with the same firing alerts.
func (f *reducedFailure) hasHung(reduced *ReducedMessage) bool {
	return f != nil && f.hung && slices.Equal(f.firing, reduced.Firing)
}

// hangTimeout is how long a send with late alerts may keep a firing alert waiting. A receiver often processes even an
// aborted request, so this must exceed a slow receiver's response time. An alert may have to wait for two such sends.
const hangTimeout = 25 * time.Second

// abortCheck returns a function that reports whether to abort a send of out that has lasted for took. That is so if
// the send hangs, and the reduced message or a new alert could be sent instead. The function is safe for concurrent
// use.
func (s *Sender) abortCheck(out *Outgoing) func(took time.Duration) bool {
	mayTryReduced := out.Reduced != nil && !s.state.backoff.reducedFailure.hasHung(out.Reduced)
	blocksNewAlert := out.BlocksNewAlert
	return func(took time.Duration) bool {
		isOverdue := took >= max(hangTimeout, s.node.timeouts.get(s.integrationKey()))
		return isOverdue && (mayTryReduced || blocksNewAlert != nil && blocksNewAlert())
	}
}

// skipsBackoff reports whether p may ignore the back-off, because an alert that p no longer needs may have caused it.
// That applies only to the first attempt of a tick. The ledger does not say whether a back-off is the receiver's
// Retry-After, so only the node whose failure set it may skip it, or a node that has forgotten its own attempt in a
// reload or a restart.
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
