package dispatcher

import (
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// fallbackTimer describes a message that nodes have tried to send without success.
type fallbackTimer struct {
	since time.Time // monotonic
	// prevStamp is the ledger entry's stamp when the timer started. Once the stamp changes, a
	// message has been delivered and the timer is obsolete.
	prevStamp model.Millis
}

// startFallbackTimer records that some node is trying to send the due message. The timer starts
// before the wait for a permit. Starting it at the first failure would be too late, because a hung
// receiver takes minutes to fail and holds all its permits meanwhile. A message counts as delivered
// if it reached at least one recipient.
func (d *delivery) startFallbackTimer(v *view, dec *decision) {
	if dec.Reason == model.ReasonNone || dec.Reason == model.ReasonDoubt {
		return
	}
	u := d.undelivered.Load()
	if u != nil && u.prevStamp == dec.LastStamp {
		return
	}
	since := time.Now()
	if u != nil && v.leftOut(&dec.Base).Intersects(dec.late) {
		since = u.since // the delivered message did not have these alerts
	}
	justRebuilt := d.group.rebuilt && v.seq == 1
	// If recipients are pending, the recorded failures may be those of resends, which don't count.
	if justRebuilt && dec.Base.Failing > 0 && !notify.HasPendingRecipients(dec.Base.Data) {
		since = v.tick.Add(min(0, model.AtMillis(dec.Base.Failing).Sub(v.now)))
	}
	d.undelivered.Store(&fallbackTimer{since, dec.LastStamp})
	d.group.scheduleStages()
}

// isAttempted reports whether this node or another is trying to send the message.
func (dec *decision) isAttempted(v *view) bool {
	if dec.Step == sender.Done || dec.RateLimited {
		return false
	}
	return dec.Step == sender.Send || dec.Entry.Claim != nil || v.isRetried(&dec.Entry)
}

// isRetried reports whether some node is retrying a failed message of e. A failure does not count if
// its retry is overdue by a group interval, for example because a silence began. The next attempt then
// starts the fallback timer, as it does for a receiver that has not failed.
func (v *view) isRetried(e *model.Entry) bool {
	return e.Attempt > 0 && v.now.Sub(max(e.Changed, e.NotBefore).Time()) <= v.group.route.GroupInterval
}

// failingSince returns the monotonic time since which the delivery's message has been
// undeliverable. It returns the zero time if the message was delivered, or if none is due.
func (d *delivery) failingSince() time.Time {
	if u := d.undelivered.Load(); u != nil && u.prevStamp == d.knownEntry().Stamp {
		return u.since
	}
	return time.Time{}
}
