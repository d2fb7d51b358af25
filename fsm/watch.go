package fsm

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"tocsin/fsm/model"
)

// Change describes what a batch or a restore has changed.
type Change struct {
	// Index is the applied index after the change.
	Index uint64
	// Config, Nodes and Records are set if that part of the state has changed.
	Config, Nodes, Records bool
	// Keys lists the ledger entries that have changed, in ascending order.
	Keys []model.DeliveryKey
	// Resends lists the entries for which a resend was requested.
	Resends []model.DeliveryKey
	// Restored is set if a snapshot has replaced the state. All other flags are then set, and Keys
	// covers both the old and the new ledger.
	Restored bool
}

// watch notifies waiters and observers of changes. It must be opened before use.
type watch struct {
	mu        sync.Mutex
	next      chan struct{} // closed at the next change; guarded by mu
	closed    bool          // guarded by mu
	lastID    int           // ID of the newest observer; guarded by mu
	observers map[int]func(Change)
}

func (w *watch) open() {
	w.next = make(chan struct{})
	w.observers = map[int]func(Change){}
}

// nextChange returns a channel that is closed at the next change, or when the Machine is closed.
func (w *watch) nextChange() (<-chan struct{}, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil, ErrClosed
	}
	return w.next, nil
}

func (w *watch) wake(c Change) {
	w.mu.Lock()
	if !w.closed {
		close(w.next)
		w.next = make(chan struct{})
	}
	ids := slices.Sorted(maps.Keys(w.observers))
	calls := make([]func(Change), len(ids))
	for i, n := range ids {
		calls[i] = w.observers[n]
	}
	w.mu.Unlock()
	for _, call := range calls {
		call(c)
	}
}

func (w *watch) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.closed {
		w.closed = true
		close(w.next)
	}
}

// Observe calls fn after each change has become visible in View. Calls are made in order, from the
// goroutine that applies the log, so fn must not block or call ApplyBatch. A call may still be in
// progress when the returned cancel function returns.
func (m *Machine) Observe(fn func(Change)) (cancel func()) {
	w := &m.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastID++
	n := w.lastID
	w.observers[n] = fn
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.observers, n)
	}
}

// WaitApplied waits until the state includes the log entry at index. It fails if ctx is canceled or
// the Machine is closed.
func (m *Machine) WaitApplied(ctx context.Context, index uint64) error {
	for {
		changed, err := m.watch.nextChange()
		switch {
		case m.View().Index() >= index:
			return nil
		case err != nil:
			return fmt.Errorf("wait for log entry %d: %w", index, err)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for log entry %d: %w", index, context.Cause(ctx))
		case <-changed:
		}
	}
}
