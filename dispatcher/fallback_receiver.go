package dispatcher

import (
	"time"

	"tocsin/fsm/model"
)

// undelivered describes a message that nodes have tried to send without success.
type undelivered struct {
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
	if dec.reason == model.ReasonNone || dec.reason == model.ReasonDoubt {
		return
	}
	if u := d.undelivered.Load(); u != nil && u.prevStamp == dec.lastStamp {
		return
	}
	since := time.Now()
	if d.group.rebuilt && v.seq == 1 && dec.base.Failing > 0 {
		since = v.tick.Add(min(0, model.AtMillis(dec.base.Failing).Sub(v.now)))
	}
	d.undelivered.Store(&undelivered{since, dec.lastStamp})
	d.group.scheduleStages()
}

// unreachedSince returns the monotonic time at which the last of the receiver's integrations
// started failing to deliver the group's message. It returns the zero time if any of them has
// delivered the message, or has no message due.
func (g *group) unreachedSince(receiver string) (since time.Time) {
	for _, d := range g.deliveries {
		if d.key.Receiver != receiver {
			continue
		}
		u := d.undelivered.Load()
		if u == nil || u.prevStamp != d.knownEntry().Stamp {
			return time.Time{}
		}
		since = later(since, u.since)
	}
	return since
}
