package dispatcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// sendTimeouts holds the timeouts for one kind of integration.
type sendTimeouts struct {
	// initial applies unless the group interval is shorter or the last send timed out. longest
	// applies after repeated timeouts.
	initial, longest time.Duration
	hedge            hedgePolicy
}

// timeoutsFor returns the timeouts for the integration with this identity.
func timeoutsFor(identity string) sendTimeouts {
	switch {
	case notify.Deduplicates(identity):
		return sendTimeouts{2 * time.Minute, 5 * time.Minute, hedgePolicy{delay: 15 * time.Second}}
	case notify.IsMail(identity):
		// A server may take five minutes to greet (RFC 5321, 4.5.3.2).
		return sendTimeouts{6 * time.Minute, 10 * time.Minute, hedgePolicy{delay: 40 * time.Second, exclusive: true}}
	default:
		return sendTimeouts{initial: 50 * time.Second, longest: 5 * time.Minute}
	}
}

// timeoutGrowth multiplies the timeout after it was reached, so that a receiver that is always slow
// eventually gets its notification.
const timeoutGrowth = 3

var (
	errDeadline = fmt.Errorf("the receiver did not respond in time: %w", context.DeadlineExceeded)
	errRemoved  = errors.New("the receiver was removed from the configuration")
)

// sendTimeout returns how long the next send may take, and when it starts a second attempt.
func (d *delivery) sendTimeout() (time.Duration, hedgePolicy) {
	t := timeoutsFor(d.key.Integration)
	usual := min(t.initial, max(d.group.route.GroupInterval, maxSendTime))
	t.hedge.interval = max(usual, t.hedge.delay)
	limit := max(usual, d.state.backoff.minTimeout, d.dispatcher.limiter.minTimeout(d.permit))
	if limit <= t.hedge.delay {
		return limit, hedgePolicy{}
	}
	return limit, t.hedge
}

// adjustTimeout sets the timeout of later sends, after a send that was allowed to take limit. A
// timeout extends it only for this notification. A slow success also extends it for the
// integration's other groups.
func (d *delivery) adjustTimeout(limit, took time.Duration, res notify.Result) {
	limiter := d.dispatcher.limiter
	d.state.backoff.minTimeout = 0
	switch {
	case took < maxSendTime:
		limiter.observe(d.permit, paceQuick, 0)
	case res.Err == nil:
		limiter.observe(d.permit, paceSlow, min(limit, timeoutGrowth*took))
	case took < limit:
		d.state.backoff.minTimeout = limit
		limiter.observe(d.permit, paceSlow, limiter.minTimeout(d.permit))
	default:
		d.state.backoff.minTimeout = min(timeoutGrowth*limit, timeoutsFor(d.key.Integration).longest)
		limiter.observe(d.permit, paceSlow, 0)
	}
}

// isRemoved reports whether a reload has removed the delivery's integration.
func (d *delivery) isRemoved() bool {
	run := d.dispatcher.current.Load()
	return run != d.run && !run.setup.hasIntegration(d.key.Receiver, d.key.Integration)
}

// hasIntegration reports whether the receiver has an integration with this identity.
func (s *Setup) hasIntegration(receiver, identity string) bool {
	return slices.ContainsFunc(s.Receivers[receiver], func(i Integration) bool { return i.Identity() == identity })
}

// SlowSend describes the sends to one integration that have been waiting for a long time.
type SlowSend struct {
	Receiver, Integration string
	// Sends is the number of such sends, and Waiting is the age of the oldest.
	Sends   int
	Waiting time.Duration
}

// SlowSends returns the integrations for which this node has had a send in flight for at least ten
// seconds, sorted by name.
func (d *Dispatcher) SlowSends() []SlowSend {
	byName := make(map[model.DeliveryKey]SlowSend)
	for of, began := range d.longSends.all() {
		if age := time.Since(began); age >= maxSendTime {
			name := model.DeliveryKey{Receiver: of.key.Receiver, Integration: of.key.Integration}
			byName[name] = SlowSend{name.Receiver, name.Integration, byName[name].Sends + 1, max(byName[name].Waiting, age)}
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b SlowSend) int {
		return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Integration, b.Integration))
	})
}

// longSends records the start of each send that has lasted long enough to renew its lease.
type longSends struct {
	mu    sync.Mutex
	began map[*delivery]time.Time
}

// add registers a send until remove is called.
func (l *longSends) add(d *delivery, began time.Time) (remove func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.began == nil {
		l.began = make(map[*delivery]time.Time)
	}
	l.began[d] = began
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.began, d)
	}
}

// startOf returns the start of d's send, if it is registered.
func (l *longSends) startOf(d *delivery) (began time.Time, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	began, ok = l.began[d]
	return began, ok
}

func (l *longSends) all() map[*delivery]time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.began)
}
