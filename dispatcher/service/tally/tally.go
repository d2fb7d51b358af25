package tally

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"tocsin/fsm/model"
)

// hours is the length of the period.
const hours = 24

// Key identifies an integration.
type Key struct{ Receiver, Integration string }

// KeyOf returns the integration of a delivery.
func KeyOf(k model.DeliveryKey) Key { return Key{k.Receiver, k.Integration} }

// Integration holds the results of one integration.
type Integration struct {
	Counts
	// Hours divides Counts, oldest first.
	Hours [hours]Counts
	// LastSent is the time of the last delivered notification, or 0.
	LastSent model.Millis
	// Failure is the last series of failures. IsFailing is set unless a delivered notification has followed
	// it, and PassedTest if a successful test has.
	Failure               Failure
	IsFailing, PassedTest bool
}

// Day holds the results of the last 24 hours.
type Day struct {
	// Integrations lacks those that had nothing to send.
	Integrations map[Key]Integration
	// Tests is sorted oldest first.
	Tests []model.ReceiverTest
}

// Options configures a Tally. All fields are required.
type Options struct {
	Deliveries func(model.HistoryQuery) ([]model.Delivery, error)
	Audit      func(model.AuditQuery) ([]model.AuditEntry, error)
	Now        func() time.Time
}

// Tally keeps the results current. It is safe for concurrent use.
type Tally struct {
	now func() time.Time

	mu         sync.Mutex // guards the fields below
	deliveries follower[model.Delivery]
	audit      follower[model.AuditEntry]
	counters   map[Key]*counter
	tests      []model.ReceiverTest
}

// New returns a Tally.
func New(o Options) *Tally {
	return &Tally{
		now: o.Now, counters: make(map[Key]*counter),
		deliveries: follower[model.Delivery]{
			read: func(before uint64, limit int) ([]model.Delivery, error) {
				return o.Deliveries(model.HistoryQuery{Before: before, Limit: limit, Complete: true})
			},
			positionOf: func(d *model.Delivery) position { return position{d.Seq, d.Stamp} },
		},
		audit: follower[model.AuditEntry]{
			read: func(before uint64, limit int) ([]model.AuditEntry, error) {
				return o.Audit(model.AuditQuery{Before: before, Limit: limit})
			},
			positionOf: func(a *model.AuditEntry) position { return position{a.Seq, a.Stamp} },
		},
	}
}

// Read returns the current results.
func (t *Tally) Read() (Day, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	if err := t.update(model.MillisOf(now.Add(-hours * time.Hour))); err != nil {
		return Day{}, fmt.Errorf("count the last day's notifications: %w", err)
	}
	day := Day{Integrations: make(map[Key]Integration, len(t.counters)), Tests: slices.Clone(t.tests)}
	passed := make(map[Key]model.Millis)
	for _, test := range t.tests {
		if test.Passed {
			passed[Key{test.Receiver, test.Integration}] = test.At
		}
	}
	for key, c := range t.counters {
		i := Integration{LastSent: c.lastSent, Failure: c.failure}
		i.IsFailing = c.failure.Times > 0 && !c.isOver
		i.PassedTest = passed[key] > c.failure.Last
		for slot, n := range c.slots {
			hour := &i.Hours[hours-1-min(hours-1, max(0, int(now.Sub(slot.Time()).Hours())))]
			i.Counts, *hour = i.plus(n), hour.plus(n)
		}
		day.Integrations[key] = i
	}
	return day, nil
}

// update adds the new entries of both logs, and forgets those before since.
func (t *Tally) update(since model.Millis) error {
	err := t.deliveries.advance(since, func() { clear(t.counters) }, func(d *model.Delivery) {
		if d.Outcome == model.OutcomeEnded {
			return
		}
		key := KeyOf(d.Key)
		if t.counters[key] == nil {
			t.counters[key] = newCounter()
		}
		t.counters[key].add(d, since)
	})
	if err != nil {
		return err
	}
	err = t.audit.advance(since, func() { t.tests = nil }, func(a *model.AuditEntry) {
		t.tests = append(t.tests, ReceiverTestsOf(a)...)
	})
	maps.DeleteFunc(t.counters, func(_ Key, c *counter) bool { return !c.trim(since) })
	t.tests = slices.DeleteFunc(t.tests, func(test model.ReceiverTest) bool { return test.At < since })
	return err
}
