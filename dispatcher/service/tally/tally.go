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
	// Unsent is in any order, and lacks what was tried without a quorum until that is stored.
	Unsent []Unsent
	// Tests is sorted oldest first.
	Tests []model.ReceiverTest
}

// Options configures a Tally. All fields are required.
type Options struct {
	// Deliveries reads the stored history. Unmerged returns the deliveries that it still lacks, newest first.
	Deliveries func(model.HistoryQuery) ([]model.Delivery, error)
	Unmerged   func(model.HistoryQuery) []model.Delivery
	Audit      func(model.AuditQuery) ([]model.AuditEntry, error)
	Now        func() time.Time
}

// Tally keeps the results current. It is safe for concurrent use.
type Tally struct {
	now      func() time.Time
	unmerged func(model.HistoryQuery) []model.Delivery

	// passedMu is separate from mu, which is held while the disk is read.
	passedMu sync.Mutex
	// passedHere holds the time at which each integration last passed a test on this node.
	passedHere map[Key]model.Millis

	mu         sync.Mutex // guards the fields below
	deliveries *model.Follower[model.Delivery]
	audit      *model.Follower[model.AuditEntry]
	counters   map[Key]*counter
	unsent     unsentLog
	tests      []model.ReceiverTest
}

// New returns a Tally.
func New(o Options) *Tally {
	return &Tally{
		now: o.Now, unmerged: o.Unmerged, counters: make(map[Key]*counter), passedHere: make(map[Key]model.Millis),
		deliveries: model.FollowHistory(o.Deliveries), audit: model.FollowAudit(o.Audit), unsent: make(unsentLog),
	}
}

// RecordPassedTest records that the integration of key has just passed a test on this node. Without a quorum, the
// audit log does not learn of that.
func (t *Tally) RecordPassedTest(key model.DeliveryKey) {
	t.passedMu.Lock()
	defer t.passedMu.Unlock()
	t.passedHere[KeyOf(key)] = model.MillisOf(t.now())
}

// passedSince forgets this node's tests before since, and returns the others.
func (t *Tally) passedSince(since model.Millis) map[Key]model.Millis {
	t.passedMu.Lock()
	defer t.passedMu.Unlock()
	maps.DeleteFunc(t.passedHere, func(_ Key, at model.Millis) bool { return at < since })
	return maps.Clone(t.passedHere)
}

// Read returns the current results.
func (t *Tally) Read() (Day, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	since := model.MillisOf(now.Add(-hours * time.Hour))
	if err := t.update(since); err != nil {
		return Day{}, fmt.Errorf("count the last day's notifications: %w", err)
	}
	day := Day{Integrations: make(map[Key]Integration, len(t.counters)), Unsent: t.unsent.list(), Tests: slices.Clone(t.tests)}
	passed := t.passedSince(since)
	for _, test := range t.tests {
		if key := (Key{test.Receiver, test.Integration}); test.Passed {
			passed[key] = max(passed[key], test.At)
		}
	}
	for key, c := range t.withUnmerged(since) {
		i := Integration{LastSent: c.lastSent, Failure: c.failure}
		i.IsFailing = c.failure.Times > 0 && !c.isOver
		i.PassedTest = passed[key] > c.failure.Last
		for slot, n := range c.slots {
			hour := &i.Hours[hours-1-min(hours-1, max(0, int(now.Sub(slot.Time()).Hours())))]
			i.Counts = i.plus(n)
			*hour = hour.plus(n)
		}
		day.Integrations[key] = i
	}
	return day, nil
}

// withUnmerged returns the counters with the deliveries that are not in the history yet. It changes only copies,
// because those deliveries are counted once they are stored.
func (t *Tally) withUnmerged(since model.Millis) map[Key]*counter {
	unmerged := t.unmerged(model.HistoryQuery{})
	if len(unmerged) == 0 {
		return t.counters
	}
	all := maps.Clone(t.counters)
	for _, d := range slices.Backward(unmerged) {
		if d.At < since {
			continue
		}
		key := KeyOf(d.Key)
		if all[key] == t.counters[key] {
			all[key] = t.counters[key].clone()
		}
		all[key].add(&d, since)
	}
	return all
}

// update adds the new entries of both logs, and forgets those before since.
func (t *Tally) update(since model.Millis) error {
	reset := func() {
		clear(t.counters)
		clear(t.unsent)
	}
	err := t.deliveries.Advance(since, reset, func(d *model.Delivery) {
		if d.Outcome == model.OutcomeEnded {
			return
		}
		key := KeyOf(d.Key)
		if t.counters[key] == nil {
			t.counters[key] = newCounter()
		}
		t.counters[key].add(d, since)
		t.unsent.add(d)
	})
	if err != nil {
		return err
	}
	err = t.audit.Advance(since, func() { t.tests = nil }, func(a *model.AuditEntry) {
		t.tests = append(t.tests, ReceiverTestsOf(a)...)
	})
	maps.DeleteFunc(t.counters, func(_ Key, c *counter) bool { return !c.trim(since) })
	t.unsent.trim(since)
	t.tests = slices.DeleteFunc(t.tests, func(test model.ReceiverTest) bool { return test.At < since })
	return err
}
