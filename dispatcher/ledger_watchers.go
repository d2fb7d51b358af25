package dispatcher

import (
	"slices"
	"sync"

	"tocsin/fsm/model"
)

// watchers indexes the deliveries that may still have something to send, so that a change in the ledger can wake them.
type watchers struct {
	mu sync.Mutex // acquired after delivery.mu
	// byKey normally has one delivery per key, and two while a group is being replaced.
	byKey map[model.DeliveryKey][]*delivery
}

func (w *watchers) add(d *delivery) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.byKey[d.key] = append(w.byKey[d.key], d)
}

func (w *watchers) remove(d *delivery) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if rest := slices.DeleteFunc(w.byKey[d.key], func(o *delivery) bool { return o == d }); len(rest) > 0 {
		w.byKey[d.key] = rest
	} else {
		delete(w.byKey, d.key)
	}
}

// keys returns the set of the deliveries' keys.
func (w *watchers) keys() map[model.DeliveryKey]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	keys := make(map[model.DeliveryKey]bool, len(w.byKey))
	for key := range w.byKey {
		keys[key] = true
	}
	return keys
}

// wake makes the deliveries for keys decide again. It does not wait for them.
func (w *watchers) wake(keys []model.DeliveryKey) {
	all := make([]*delivery, 0, len(keys))
	w.mu.Lock()
	for _, key := range keys {
		all = append(all, w.byKey[key]...)
	}
	w.mu.Unlock()
	for _, d := range all {
		d.wakeAsync()
	}
}
