package dispatcher

import (
	"time"

	"tocsin/fsm/model"
)

const (
	// minSendInterval is the minimum time between two messages of this node for one key, whatever
	// their reason, so that no bug or failure can flood a receiver.
	minSendInterval = 500 * time.Millisecond
	// maxBackoff limits the delay between two sends, unless the group interval is longer.
	maxBackoff = time.Minute
)

// backoffState holds the delays that follow from earlier claims and sends.
type backoffState struct {
	// rev is the entry's revision as last seen, and revSeen is when it was first seen.
	rev     uint64
	revSeen time.Time
	// The ledger denies claims with tooEarlyReason until tooEarlyUntil.
	tooEarlyUntil  time.Time
	tooEarlyReason model.Reason
	// pausedUntil delays the next action, to give the ledger time to change.
	pausedUntil time.Time
	// lastSend is when this node last sent, and nextSend is when it may retry after a failure.
	lastSend, nextSend time.Time
	// degradedFailures counts the failed sends without a quorum.
	degradedFailures int
	// minTimeout is the minimum timeout of the next send, after a slow one.
	minTimeout time.Duration
	// resendFailedTick is the tick at which a resend to missed recipients last failed.
	resendFailedTick time.Time
}

// observe records the entry's revision. A new revision voids a denial as too early.
func (b *backoffState) observe(rev uint64, now time.Time) {
	if b.revSeen.IsZero() || b.rev != rev {
		b.rev, b.revSeen, b.tooEarlyUntil = rev, now, time.Time{}
	}
}

// reset forgets the failures of the message that was due.
func (b *backoffState) reset() {
	b.degradedFailures, b.nextSend, b.minTimeout = 0, time.Time{}, 0
}

// pause delays the next action by at least d.
func (b *backoffState) pause(d time.Duration) {
	b.pausedUntil = later(b.pausedUntil, time.Now().Add(d))
}

// isRepeatTooEarly reports whether the ledger has denied a repeat for this revision of the entry,
// and would still deny it.
func (b *backoffState) isRepeatTooEarly(rev uint64, now time.Time) bool {
	return b.tooEarlyReason == model.ReasonRepeat && b.rev == rev && now.Before(b.tooEarlyUntil)
}

// backoffWait returns the earliest time for the next action.
func (d *delivery) backoffWait(dec *decision) time.Time {
	b := &dec.state.backoff
	if dec.reason == model.ReasonNone {
		return b.pausedUntil
	}
	at := later(later(b.nextSend, b.pausedUntil), b.lastSend.Add(minSendInterval))
	if b.tooEarlyReason != model.ReasonRepeat || dec.reason == model.ReasonRepeat {
		at = later(at, b.tooEarlyUntil)
	}
	if dec.entry.NotBefore > 0 {
		// NotBefore comes from another node's clock, which may be wrong. Limit its effect to the
		// longest possible back-off since it was first seen (I16).
		wait := time.UnixMilli(int64(dec.entry.NotBefore)).Sub(d.opts.Now())
		wait = min(wait, max(d.group.route.GroupInterval, maxBackoff)-time.Since(b.revSeen))
		at = later(at, time.Now().Add(wait))
	}
	return at
}
