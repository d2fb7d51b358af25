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

// budget keeps one integration within the limit of its receiver.
//
// Every node runs every delivery, so it sees each message in the ledger, whichever node sent
// it, and counts for the whole cluster. All nodes order the waiting deliveries in the same way,
// so they admit the same ones.
type budget struct {
	epoch *epoch
	key   model.DeliveryKey // without a group
	limit *config.Limit
	// slot is the next call of admit; it is scheduled while deliveries wait.
	slot slot

	mu sync.Mutex // guards what follows
	// sent are the times of the messages within limit.Per, by group and by the wall clock.
	sent map[string][]time.Time
	// queue has a ticket for each delivery with a message that the limit applies to. It is
	// bounded by the number of groups.
	queue map[*delivery]*ticket
	// announced is when this node last raised the storm alert.
	announced time.Time
}

// ticket is the place of a delivery in the queue.
type ticket struct {
	// since orders the queue: when the message became due, in nanoseconds since the Unix epoch.
	since int64
	// last is the stamp of the message before it, alerts the size of this one.
	last   model.Millis
	alerts int
	// It may be admitted from notBefore on, and was at admitted.
	notBefore, admitted time.Time
}

// gatherTime is how long a message waits for older ones of the same burst.
const gatherTime = 100 * time.Millisecond

// newBudgets makes the budgets of an epoch. They go on with the counts of those before.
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

// applies reports whether the limit applies to a message about the firing alerts, to a
// receiver that knows some of them: none of the new ones, or in a repeat none at all, is exempt.
func (b *budget) applies(v *view, firing, known model.AlertSet) bool {
	if news := firing.Minus(known); len(news) > 0 {
		firing = news
	}
	return len(firing) > 0 && !slices.ContainsFunc(firing, func(h model.AlertHash) bool {
		s := v.find(h)
		return s != nil && b.limit.Always.Match(s.alert.Labels)
	})
}

// repeatsExempt reports whether the repeat of an exempt alert is due. It must not wait because
// other alerts have joined its group.
func (b *budget) repeatsExempt(v *view, s *step) bool {
	known, now := s.firing.Intersect(s.base.Must), millis(v.now)
	return !b.applies(v, known, nil) && NeedsUpdate(&s.base, Situation{
		Firing: known, Acked: !v.ackedUntil(known).IsZero(), Repeat: v.group.route.RepeatInterval, Tick: now, Now: now,
	}) == model.ReasonRepeat
}

// dueSince returns a time for the order of the queue that is the same on all nodes: the start
// of the oldest new alert, or when the repeat was due.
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

// count records a message that arrived. The sender's time of it and the ledger's differ a
// little, so a time that is close to the last one is that of the same message.
func (b *budget) count(d *delivery, stamp model.Millis) {
	at := earlier(model.AtMillis(stamp).Time, b.epoch.core.opts.Now())
	b.mu.Lock()
	defer b.mu.Unlock()
	times := b.sent[d.key.Group]
	if n := len(times); n == 0 || at.Sub(times[n-1]) > min(d.group.route.GroupInterval/2, leaseTerm) {
		b.sent[d.key.Group] = append(times, at)
	}
	b.epoch.core.schedule.pushEarlier(&b.slot, time.Now().Add(b.limit.Per)) // to forget it again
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

// admit lets the oldest deliveries send, as many as there is room for.
func (b *budget) admit() {
	if b.epoch.ctx.Err() != nil {
		return
	}
	now, schedule := time.Now(), b.epoch.core.schedule
	b.mu.Lock()
	defer b.mu.Unlock()
	waiting := b.waiting(now)
	room := b.limit.Messages - b.recent() - (len(b.queue) - len(waiting))
	// A pass reads the ledger for each ticket, so a long queue has fewer passes.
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

// waiting returns the deliveries that wait, oldest first, and wakes the others: these are
// admitted, or another node sends or has sent their message. The caller holds the lock.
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
			// A message that fails again and again must not keep the others out for ever.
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

// recent counts the messages within limit.Per, and forgets the others. The caller holds the
// lock.
func (b *budget) recent() (count int) {
	now := b.epoch.core.opts.Now()
	for group, times := range b.sent {
		b.sent[group] = slices.DeleteFunc(times, func(at time.Time) bool { return now.Sub(at).Abs() >= b.limit.Per })
		count += len(b.sent[group])
	}
	maps.DeleteFunc(b.sent, func(_ string, times []time.Time) bool { return len(times) == 0 })
	return count
}

// The storm alert times out when no node has raised it for this long, or for the limit's Per
// within these bounds. No node resolves it: one that has just started has an empty queue.
const (
	minStormTimeout = 6 * time.Second
	maxStormTimeout = time.Minute
)

// stormExamples is how many groups the storm alert names.
const stormExamples = 3

// announce raises the alert which tells the receiver that groups are held back. The caller
// holds the lock.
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
