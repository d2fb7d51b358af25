package dispatcher

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/policy/ratelimit"
	"tocsin/dispatcher/sender/turn"
	"tocsin/fsm/model"
)

// rateLimiter keeps one integration within the message limit of its receiver. A delivery (one group's messages to that
// integration) queues when a message is due, and is woken when the queue admits it.
type rateLimiter struct {
	schedule *schedule
	run      *configRun
	key      model.DeliveryKey // without a group
	limit    *config.Limit
	// slot triggers the next call of admit. It is scheduled while deliveries wait.
	slot slot
	// held is the number of messages that the last call of admit left waiting for the limit.
	held atomic.Int64

	mu sync.Mutex // guards the fields below
	// queue has a ticket for each delivery whose due message is subject to the limit.
	queue *ratelimit.Queue[*delivery]
	// stormRaised is when this node last raised the alert that reports held messages (feature_storm_alert.go).
	stormRaised time.Time
}

// newRateLimiters returns the limiters of a configuration. They keep the previous counts, so a reload resets no limit.
func newRateLimiters(run *configRun, previous map[model.DeliveryKey]*rateLimiter) map[model.DeliveryKey]*rateLimiter {
	all := make(map[model.DeliveryKey]*rateLimiter)
	for receiver, policy := range run.setup.Extensions.Receivers {
		if policy.Limit == nil {
			continue
		}
		for _, integration := range run.setup.Receivers[receiver] {
			key := model.DeliveryKey{Receiver: receiver, Integration: integration.Identity()}
			l := &rateLimiter{
				schedule: run.dispatcher.schedule, run: run, key: key, limit: policy.Limit,
				queue: ratelimit.NewQueue[*delivery](policy.Limit.Messages, policy.Limit.Per),
			}
			l.slot = slot{fire: l.admit, run: run}
			if old := previous[key]; old != nil {
				old.mu.Lock()
				l.queue.TakeCounts(old.queue)
				old.mu.Unlock()
			}
			all[key] = l
		}
	}
	return all
}

// RateLimited returns the number of notifications that wait for the limit of their receiver.
func (d *Dispatcher) RateLimited() (count int) {
	if run := d.readyRun(); run != nil {
		for _, l := range run.rateLimiters {
			count += int(l.held.Load())
		}
	}
	return count
}

// countedMessage is the time and the firing alerts of the last delivered message that checkRateLimit has seen.
type countedMessage struct {
	stamp model.Millis
	must  model.AlertSet
}

// limitUpdate is the part of a decision that concerns the rate limiter.
type limitUpdate struct {
	// delivered is set if a newly delivered message counts against the limit. stamp is the time of its delivery.
	delivered bool
	stamp     model.Millis
	// queue is set if the due message is subject to the limit, so that the ticket must be queued.
	queue  bool
	ticket ratelimit.Ticket
}

// checkRateLimit works out whether the last delivered message counts against the limit, and whether the due one must
// wait, and stores that in dec. It is also called when no message is due, to count those that other nodes have sent.
func (d *delivery) checkRateLimit(v *view, dec *decision) {
	l := d.rateLimiter
	base := &dec.Base
	counted := &d.state.counted
	if l == nil {
		return
	}
	// Messages that resolve an alert are neither counted nor limited.
	delivered := base.Stamp != counted.stamp
	resolved := d.integration.SendResolved() && counted.must.Intersects(base.Resolved)
	if delivered && !resolved && l.applies(v, base.Must, counted.must) {
		dec.limit.delivered, dec.limit.stamp = true, base.Stamp
	}
	if delivered || dec.Reason == model.ReasonNone { // not for a message in flight, which changes Must too
		*counted = countedMessage{stamp: base.Stamp, must: base.Must}
	}

	resolves := d.integration.SendResolved() && dec.Resolved.Intersects(base.Must.Union(base.Maybe))
	if dec.Reason == model.ReasonNone || dec.Reason == model.ReasonDoubt {
		return
	}
	if resolves || !l.applies(v, dec.Firing, base.Must) || l.isExemptRepeatDue(v, dec) {
		return
	}
	dec.limit.queue = true
	dec.RateLimited = !l.isAdmitted(d, dec.LastStamp)
	dec.limit.ticket = ratelimit.Ticket{Group: d.key.Group, DueSince: d.dueSince(v, dec), PrevStamp: dec.LastStamp, Alerts: len(dec.Firing)}
}

// isAdmitted reports whether d may send the message that follows the one delivered at lastStamp.
func (l *rateLimiter) isAdmitted(d *delivery, lastStamp model.Millis) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.queue.IsAdmitted(d, lastStamp)
}

// update applies the result of checkRateLimit.
func (l *rateLimiter) update(d *delivery, u *limitUpdate) {
	if u.delivered {
		l.countMessage(d, u.stamp)
	}
	if u.queue {
		l.enqueue(d, u.ticket)
	} else {
		l.dequeue(d)
	}
}

// applies reports whether the limit applies to a message with the firing alerts. known are those already notified.
func (l *rateLimiter) applies(v *view, firing, known model.AlertSet) bool {
	return ratelimit.Applies(firing, known, func(h model.AlertHash) bool {
		s := v.find(h)
		return s != nil && l.limit.Exempts(s.alert.Labels)
	})
}

// isExemptRepeatDue reports whether a repeat is due for an alert that the configuration exempts from the limit. That
// repeat must bypass the limit even if the same message has new alerts that are not exempt.
func (l *rateLimiter) isExemptRepeatDue(v *view, dec *decision) bool {
	known, now := dec.Firing.Intersect(dec.Base.Must), model.MillisOf(v.now)
	return !l.applies(v, known, nil) && due.NeedsUpdate(&dec.Base, due.Situation{
		Firing: known, Acked: v.allAcked(known), Repeat: v.group.route.RepeatInterval, Tick: now, Now: now,
	}) == model.ReasonRepeat
}

// dueSince returns since when the message of dec has been due. The queue admits the oldest messages first.
func (d *delivery) dueSince(v *view, dec *decision) time.Time {
	m := ratelimit.Message{Last: model.AtMillis(dec.Base.Stamp).Time, Repeat: v.group.route.RepeatInterval, Reminds: dec.Reminds}
	added := dec.Firing.Minus(dec.Base.Must)
	if known := d.knownEntry(); d.isReaddressed(&known) {
		// A new API key or URL makes all groups due at once. They wait like repeats, so that new alerts go first.
		added = added.Minus(known.Must)
	}
	for _, h := range added {
		m.Starts = append(m.Starts, alert.Time(v.find(h).alert.StartsAt))
	}
	return ratelimit.DueSince(m)
}

// countMessage counts a delivered message against the limit.
func (l *rateLimiter) countMessage(d *delivery, stamp model.Millis) {
	at := model.MinTime(model.AtMillis(stamp).Time, l.run.opts.Now())
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue.Count(d.key.Group, at, min(d.group.route.GroupInterval/2, model.LeaseTTL))
	l.schedule.pushEarlier(&l.slot, time.Now().Add(l.limit.Per)) // to expire the record
}

// enqueue queues a delivery. If it is already queued for the same message, it keeps its place. During a burst the
// nodes' queues differ, so the nodes could admit different messages and exceed the limit together. To prevent that,
// each node waits according to its rank (its place in the sending order), and so sees the claims of the nodes before
// it.
func (l *rateLimiter) enqueue(d *delivery, t ratelimit.Ticket) {
	rank, nodes := l.run.opts.Peers.Rank(l.key)
	l.mu.Lock()
	defer l.mu.Unlock()
	t.NotBefore = time.Now().Add(ratelimit.GatherDelay + time.Duration(rank*nodes)*turn.Interval)
	if l.queue.Add(d, t) {
		l.schedule.pushEarlier(&l.slot, t.NotBefore)
	}
}

func (l *rateLimiter) dequeue(d *delivery) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue.Remove(d)
	d.setLimited(false)
}

func (d *delivery) setLimited(limited bool) {
	if !limited && d.limited.Load() {
		d.waitedUntil.Store(new(time.Now()))
	}
	d.limited.Store(limited)
}

// admit wakes the oldest waiting deliveries, as many as the limit allows.
func (l *rateLimiter) admit() {
	if l.run.ctx.Err() != nil {
		return
	}
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.queue.Admit(now, l.run.opts.Now(), (*delivery).knownEntry)
	for _, d := range a.Released {
		d.setLimited(false)
		l.schedule.push(&d.slot, now)
	}
	for _, d := range a.Gathering {
		d.setLimited(false)
	}
	for _, d := range a.Limited {
		d.setLimited(true)
	}
	l.held.Store(int64(len(a.Held)))
	l.raiseStormAlert(a.Held, now)
	if n := l.queue.Len(); n > 0 {
		// Each pass reads the ledger for every ticket, so a long queue gets fewer passes.
		next := now.Add(max(turn.CheckInterval, time.Duration(n)*200*time.Microsecond))
		l.schedule.pushEarlier(&l.slot, model.MinTime(next, cmp.Or(a.Next, next)))
	}
}
