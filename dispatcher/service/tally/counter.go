package tally

import (
	"cmp"
	"maps"
	"time"

	"tocsin/fsm/model"
)

// slotLength is the precision of the period's start.
const slotLength = model.Millis(5 * time.Minute / time.Millisecond)

// Counts holds the delivered notifications and the failed requests of a period.
type Counts struct{ Sent, Failed int }

func (c Counts) plus(other Counts) Counts {
	return Counts{c.Sent + other.Sent, c.Failed + other.Failed}
}

// Failure describes a series of failures without a success between them.
type Failure struct {
	// Partly is set if notifications are delivered, but are truncated or miss some recipients.
	Partly bool
	// Times counts the failed requests, or the notifications if Partly is set. It is 0 if there is no failure.
	Times int
	// Since is the time of the first failure. Last, Node and Error describe the last.
	Since, Last model.Millis
	Node        model.NodeID
	Error       string
}

// retriesID identifies an entry of failed retries across its replacements.
type retriesID struct {
	group string
	since model.Millis
}

// progress is the part of an entry of failed retries that has been counted.
type progress struct {
	at    model.Millis
	tries uint32
}

// counter adds up the deliveries of one integration, oldest first.
type counter struct {
	// slots is keyed by the start of the slot.
	slots    map[model.Millis]Counts
	retries  map[retriesID]progress
	lastSent model.Millis
	// last is the time of the last delivery.
	last model.Millis
	// failure is the last series of failures. isOver is set once a success has followed it.
	failure Failure
	isOver  bool
}

func newCounter() *counter {
	return &counter{slots: make(map[model.Millis]Counts), retries: make(map[retriesID]progress)}
}

// clone returns a copy of c, or an empty counter if c is nil.
func (c *counter) clone() *counter {
	if c == nil {
		return newCounter()
	}
	out := *c
	out.slots, out.retries = maps.Clone(c.slots), maps.Clone(c.retries)
	return &out
}

// timeOf returns when d happened, on the leader's clock if it was recorded at once.
func timeOf(d *model.Delivery) model.Millis {
	if d.Degraded {
		return d.At
	}
	return d.Stamp
}

// add counts d, except for the retries before since.
func (c *counter) add(d *model.Delivery, since model.Millis) {
	// Deliveries without a quorum are recorded late. They must not hide what has happened since.
	isOutdated := d.Degraded && d.At < c.last
	if d.Outcome == model.OutcomeSent {
		c.count(d.At, Counts{Sent: 1})
		c.lastSent = max(c.lastSent, d.At)
		switch {
		case isOutdated:
		case d.Error == "":
			c.isOver, c.last = true, timeOf(d)
		default:
			c.addFailure(d, 1)
		}
		return
	}
	added := c.uncounted(d)
	for from := max(added.FirstAt(), since); from <= added.At; {
		next, failed := from-from%slotLength+slotLength, added.TriesSince(from)
		if next <= added.At {
			failed -= added.TriesSince(next)
		}
		c.count(from, Counts{Failed: failed})
		from = next
	}
	switch f := &c.failure; {
	case d.Outcome != model.OutcomeFailed: // the result of an expired claim is unknown
	case !isOutdated:
		c.addFailure(d, int(added.Tries))
	case !c.isOver && !f.Partly && d.At > c.lastSent: // the current series began earlier than it seemed
		f.Times += int(added.Tries)
		f.Since = min(f.Since, max(c.lastSent, d.FirstAt()))
	}
}

// uncounted returns the attempts of d that the entry which it replaces did not have.
func (c *counter) uncounted(d *model.Delivery) model.Delivery {
	added := model.Delivery{At: d.At, RetriedSince: d.RetriedSince, Tries: max(1, d.Tries)}
	if d.IsRetries() {
		id := retriesID{d.Key.Group, d.RetriedSince}
		if counted, ok := c.retries[id]; ok && counted.tries < d.Tries {
			added.RetriedSince, added.Tries = min(counted.at, d.At), d.Tries-counted.tries
		}
		c.retries[id] = progress{d.At, d.Tries}
	}
	return added
}

func (c *counter) count(at model.Millis, n Counts) {
	slot := at - at%slotLength
	c.slots[slot] = c.slots[slot].plus(n)
}

func (c *counter) addFailure(d *model.Delivery, times int) {
	f, partly := &c.failure, d.Outcome == model.OutcomeSent
	if c.isOver || f.Times == 0 || f.Partly != partly {
		since := cmp.Or(d.RetriedSince, timeOf(d))
		if !partly { // as in the History view, a receiver that hangs has been failing since the request
			since = min(since, timeOf(d)-model.Millis(d.Took))
		}
		// One group's retries can span the successes of others.
		*f = Failure{Partly: partly, Since: max(c.last, since)}
		c.isOver = false
	}
	f.Times += times
	f.Last, f.Node, f.Error = timeOf(d), d.Node, d.Error
	c.last = f.Last
}

// trim forgets what happened before since, and reports whether anything is left.
func (c *counter) trim(since model.Millis) bool {
	maps.DeleteFunc(c.slots, func(slot model.Millis, _ Counts) bool { return slot+slotLength <= since })
	maps.DeleteFunc(c.retries, func(_ retriesID, p progress) bool { return p.at < since })
	return len(c.slots) > 0
}
