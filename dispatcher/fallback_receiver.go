package dispatcher

import (
	"time"

	"tocsin/fsm/model"
)

// undelivered describes a message that nodes have tried to send without success.
type undelivered struct {
	since time.Time // monotonic
	// last is the stamp of the previous message.
	last model.Millis
}

// startFallbackTimer records that some node is trying to send the due message. The timer starts
// before the wait for a permit, not at the first failure, because a hung receiver takes minutes to
// fail and uses up its permits. A message that only some recipients missed counts as delivered.
func (d *delivery) startFallbackTimer(v *view, dec *decision) {
	if dec.reason == model.ReasonNone || dec.reason == model.ReasonDoubt {
		return
	}
	if u := d.undelivered.Load(); u != nil && u.last == dec.last {
		return
	}
	since := time.Now()
	if d.group.rebuilt && v.seq == 1 && dec.base.Failing > 0 {
		since = v.tick.Add(min(0, model.AtMillis(dec.base.Failing).Sub(v.now)))
	}
	d.undelivered.Store(&undelivered{since, dec.last})
	d.group.scheduleStages()
}

// unreachedSince returns the monotonic time since which the group's message has failed to reach
// every integration of receiver. It returns the zero time if the message has reached any of them,
// or if no message is due.
func (g *group) unreachedSince(receiver string) (since time.Time) {
	for _, d := range g.deliveries {
		if d.key.Receiver != receiver {
			continue
		}
		u := d.undelivered.Load()
		if u == nil || u.last != d.knownEntry().Stamp {
			return time.Time{}
		}
		since = later(since, u.since)
	}
	return since
}
