package dispatcher

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// rateLimiter keeps one integration within the message limit of its receiver.
//
// Every node runs every delivery, so it sees each message in the ledger, whichever node sent it,
// and counts for the whole cluster. All nodes sort the waiting deliveries in the same way, so they
// admit the same ones.
type budget struct {
	epoch *epoch
	key   model.DeliveryKey // without a group
	limit *config.Limit
	// slot triggers the next call of admit. It is scheduled while deliveries wait.
	slot slot

	mu sync.Mutex // guards the fields below
	// sent holds the wall-clock times of the messages within limit.Per, by group.
	sent map[string][]time.Time
	// queue has a ticket for each delivery with a message that is subject to the limit, so at most
	// one per group.
	queue map[*delivery]*ticket
	// stormRaised is when this node last raised the storm alert.
	announced time.Time
}

// ticket is the place of a delivery in the queue.
type ticket struct {
	// dueSince is when the message became due, in Unix nanoseconds. It orders the queue.
	since int64
	// last is the stamp of the previous message. alerts is the number of firing alerts in this one.
	last   model.Millis
	alerts int
	// notBefore is the earliest time of admission. admitted is the actual time, or zero.
	notBefore, admitted time.Time
}

// gatherDelay is how long a message waits for older messages of the same burst to queue.
const gatherTime = 100 * time.Millisecond

// newRateLimiters returns the rate limiters of a run. They inherit the message counts of the
// previous run's.
func newBudgets(e *epoch, before map[model.DeliveryKey]*budget) map[model.DeliveryKey]*budget {
	all := make(map[model.DeliveryKey]*budget)
	for receiver, policy := range e.setup.Extensions.Receivers {
		if policy.Limit == nil {
			continue
		}
		for _, to := range e.setup.Receivers[receiver] {
			key := model.DeliveryKey{Receiver: receiver, Integration: to.Identity()}
			b := &budget{epoch: e, key: key, limit: policy.Limit, sent: make(map[string][]time.Time), queue: make(map[*delivery]*ticket)}
			b.slot = slot{fire: b.admit, epoch: e}
			if old := before[key]; old != nil {
				old.mu.Lock()
				b.sent, old.sent = old.sent, b.sent
				old.mu.Unlock()
			}
			all[key] = b
		}
	}
	return all
}

// overLimit reports whether the message of the step has to wait for the receiver's limit. It
// is also called when none is due, to count what other nodes have sent.
func (d *delivery) overLimit(v *view, s *step) bool {
	b := d.budget
	if b == nil {
		return false
	}
	arrived, ended := s.base.Stamp != d.counted.stamp, d.to.SendResolved() && d.counted.must.Meets(s.base.Resolved)
	if arrived && !ended && b.applies(v, s.base.Must, d.counted.must) {
		b.count(d, s.base.Stamp)
	}
	if arrived || s.reason == model.ReasonNone { // a message in flight changes Must, too
		d.counted.stamp, d.counted.must = s.base.Stamp, s.base.Must
	}
	ends := d.to.SendResolved() && s.resolved.Meets(s.base.Must.Union(s.base.Maybe))
	if s.reason == model.ReasonNone || s.reason == model.ReasonDoubt || ends || !b.applies(v, s.firing, s.base.Must) || b.repeatsExempt(v, s) {
		b.leave(d)
		return false
	}
	return !b.ask(d, ticket{since: dueSince(v, s), last: s.last, alerts: len(s.firing)})
}

// applies reports whether the limit applies to a message about the firing alerts, if the receiver
// already has those in known. It applies unless a new alert is exempt or, in a repeat, any alert
// is.
func (b *budget) applies(v *view, firing, known model.AlertSet) bool {
	if news := firing.Minus(known); len(news) > 0 {
		firing = news
	}
	return len(firing) > 0 && !slices.ContainsFunc(firing, func(h model.AlertHash) bool {
		s := v.find(h)
		return s != nil && b.limit.Always.Match(s.alert.Labels)
	})
}

// isExemptRepeatDue reports whether the repeat of an exempt alert is due. It must not wait just
// because other alerts have joined its group.
func (b *budget) repeatsExempt(v *view, s *step) bool {
	known, now := s.firing.Intersect(s.base.Must), millis(v.now)
	return !b.applies(v, known, nil) && NeedsUpdate(&s.base, Situation{
		Firing: known, Acked: !v.ackedUntil(known).IsZero(), Repeat: v.group.route.RepeatInterval, Tick: now, Now: now,
	}) == model.ReasonRepeat
}

// dueSince returns the position of a message in the queue, which is the same on all nodes: the
// start of the oldest new alert, or the time at which the repeat became due.
func dueSince(v *view, s *step) int64 {
	last := model.AtMillis(s.base.Stamp).Time
	news := s.firing.Minus(s.base.Must)
	if len(news) == 0 {
		return last.Add(v.group.route.RepeatInterval).UnixNano()
	}
	since := int64(math.MaxInt64)
	for _, h := range news {
		since = min(since, v.find(h).alert.StartsAt)
	}
	return max(since, int64(s.base.Stamp)*int64(time.Millisecond))
}

// countMessage records a delivered message. The sender's and the ledger's timestamps differ
// slightly, so a stamp close to the previous one belongs to the same message.
func (b *budget) count(d *delivery, stamp model.Millis) {
	at := earlier(model.AtMillis(stamp).Time, b.epoch.core.opts.Now())
	b.mu.Lock()
	defer b.mu.Unlock()
	times := b.sent[d.key.Group]
	if n := len(times); n == 0 || at.Sub(times[n-1]) > min(d.group.route.GroupInterval/2, leaseTerm) {
		b.sent[d.key.Group] = append(times, at)
	}
	b.epoch.core.schedule.pushEarlier(&b.slot, time.Now().Add(b.limit.Per)) // to expire the record
}

// ask queues a delivery, and reports whether it is admitted. During a burst the queues of the
// nodes differ. So they take turns, and each sees the claims of the nodes before it.
func (b *budget) ask(d *delivery, t ticket) bool {
	rank, of := b.epoch.core.opts.Peers.Rank(b.key)
	b.mu.Lock()
	defer b.mu.Unlock()
	if has := b.queue[d]; has != nil && has.last == t.last {
		has.alerts = t.alerts
		return !has.admitted.IsZero()
	}
	t.notBefore = time.Now().Add(gatherTime + time.Duration(rank*of)*stagger)
	b.queue[d] = &t
	b.epoch.core.schedule.pushEarlier(&b.slot, t.notBefore)
	return false
}

func (b *budget) leave(d *delivery) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.queue, d)
	d.setLimited(false)
}

func (d *delivery) setLimited(limited bool) {
	if !limited && d.limited.Load() {
		d.limitEnded.Store(new(time.Now()))
	}
	d.limited.Store(limited)
}

// admit wakes the oldest waiting deliveries, as many as the limit allows.
func (b *budget) admit() {
	if b.epoch.ctx.Err() != nil {
		return
	}
	now, schedule := time.Now(), b.epoch.core.schedule
	b.mu.Lock()
	defer b.mu.Unlock()
	waiting := b.waiting(now)
	room := b.limit.Messages - b.recent() - (len(b.queue) - len(waiting))
	// Each pass reads the ledger for every ticket, so a long queue gets fewer passes.
	next := now.Add(max(checkInterval, time.Duration(len(b.queue))*200*time.Microsecond))
	var held []*delivery
	for i, d := range waiting {
		switch t := b.queue[d]; {
		case t.notBefore.After(now):
			next = earlier(next, later(t.notBefore, now.Add(gatherTime)))
		case i < room:
			t.admitted = now
			schedule.push(&d.slot, now)
		default:
			held = append(held, d)
		}
		d.setLimited(i >= room)
	}
	b.announce(held, now)
	if len(b.queue) > 0 {
		schedule.pushEarlier(&b.slot, next)
	}
}

// waiting returns the deliveries that still wait, oldest first. It wakes the rest, which are
// admitted or whose message another node is sending or has sent. The caller must hold l.mu.
func (b *budget) waiting(now time.Time) []*delivery {
	var all []*delivery
	for d, t := range b.queue {
		known := d.known()
		switch {
		case known.Stamp != t.last:
		case known.Claim != nil:
			t.admitted = cmp.Or(t.admitted, now)
		case t.admitted.IsZero():
			all = append(all, d)
			continue
		case now.Sub(t.admitted) >= b.limit.Per:
			// A message that keeps failing must not block the queue forever.
			t.admitted, t.since = time.Time{}, b.epoch.core.opts.Now().UnixNano()
			all = append(all, d)
			continue
		}
		d.setLimited(false)
		b.epoch.core.schedule.push(&d.slot, now)
	}
	slices.SortFunc(all, func(x, y *delivery) int {
		return cmp.Or(cmp.Compare(b.queue[x].since, b.queue[y].since), cmp.Compare(x.key.Group, y.key.Group))
	})
	return all
}

// countRecent returns the number of messages within limit.Per, and drops older records. The caller
// must hold l.mu.
func (b *budget) recent() (count int) {
	now := b.epoch.core.opts.Now()
	for group, times := range b.sent {
		b.sent[group] = slices.DeleteFunc(times, func(at time.Time) bool { return now.Sub(at).Abs() >= b.limit.Per })
		count += len(b.sent[group])
	}
	maps.DeleteFunc(b.sent, func(_ string, times []time.Time) bool { return len(times) == 0 })
	return count
}

// The storm alert times out if no node raises it for limit.Per, clamped to this range. No node
// resolves it explicitly, because a node that has just started has an empty queue.
const (
	minStormTimeout = 6 * time.Second
	maxStormTimeout = time.Minute
)

// stormExamples is the number of groups that the storm alert names.
const stormExamples = 3

// raiseStormAlert raises the alert that informs the receiver of the held groups. The caller must
// hold l.mu.
func (b *budget) announce(held []*delivery, now time.Time) {
	timeout := min(max(b.limit.Per, minStormTimeout), maxStormTimeout)
	if len(held) == 0 || now.Sub(b.announced) < timeout/6 {
		return
	}
	b.announced = now
	slices.SortStableFunc(held, func(x, y *delivery) int { return cmp.Compare(b.queue[y].alerts, b.queue[x].alerts) })
	var largest []string
	for _, d := range held[:min(len(held), stormExamples)] {
		largest = append(largest, fmt.Sprintf("%s (%d)", bounded(d.group.labels.String()), b.queue[d].alerts))
	}
	a, wall := alert.FromLabels(route.StormLabels(b.key.Receiver)), b.epoch.core.opts.Now()
	a.StartsAt, a.UpdatedAt, a.EndsAt = alert.Nanos(wall), alert.Nanos(wall), alert.Nanos(wall.Add(timeout))
	a.Annotations = alert.NewAnnotations(map[string]string{
		"summary": fmt.Sprintf("Alert storm: %s is at its limit of %d messages in %s. Groups that wait: %d",
			b.key.Receiver, b.limit.Messages, prommodel.Duration(b.limit.Per), len(held)),
		"description": "They are sent later, the oldest first. Those with the most alerts: " + strings.Join(largest, ", "),
	})
	if t := b.epoch.setup.Template; t != nil {
		a.GeneratorURL = t.ExternalURL.String()
	}
	b.epoch.core.raise(a)
}
