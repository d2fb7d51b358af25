package dispatcher

import (
	"maps"
	"sync"
	"time"

	"tocsin/dispatcher/policy/escalation"
	"tocsin/fsm/model"
)

// resolvedGroupTimers keeps the escalation timers of groups that have resolved, so that a flapping alert still
// escalates. The ledger is not enough, because it stores no timer if a resolution causes no message, as without
// send_resolved. The zero value is empty, and it is safe for concurrent use.
type resolvedGroupTimers struct {
	mu    sync.Mutex
	byKey map[model.DeliveryKey]resolvedGroupTimer
	// pruneAt is the size at which obsolete timers are deleted. It is twice the number that were left last time.
	pruneAt int
}

type resolvedGroupTimer struct {
	timer escalation.Timer
	until time.Time
}

// add remembers the timer of v, the last snapshot of a group that is being removed.
func (e *resolvedGroupTimers) add(v *view) {
	timer, until := v.escalationGroup().TimerToResume()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.byKey == nil {
		e.byKey = make(map[model.DeliveryKey]resolvedGroupTimer)
	}
	e.byKey[v.group.baseKey()] = resolvedGroupTimer{timer, until}
	if len(e.byKey) >= e.pruneAt {
		maps.DeleteFunc(e.byKey, func(_ model.DeliveryKey, t resolvedGroupTimer) bool { return t.until.Before(v.now) })
		e.pruneAt = 2 * len(e.byKey)
	}
}

// get returns the timer that a new group begins with.
func (e *resolvedGroupTimers) get(key model.DeliveryKey) escalation.Timer {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.byKey[key].timer
}
