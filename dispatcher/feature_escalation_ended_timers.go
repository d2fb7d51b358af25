package dispatcher

import (
	"maps"
	"sync"
	"time"

	"tocsin/dispatcher/policy/escalation"
	"tocsin/fsm/model"
)

// endedTimers holds the escalation timers of groups that have resolved, so that a group that soon fires again
// continues its escalation. The ledger is not enough, because it stores no data for an end that causes no
// message. The zero value is empty, and it is safe for concurrent use.
type endedTimers struct {
	mu    sync.Mutex
	byKey map[model.DeliveryKey]endedTimer
	// pruneAt is the size at which obsolete timers are deleted. It is twice the number that were left last time.
	pruneAt int
}

type endedTimer struct {
	timer escalation.Timer
	until time.Time
}

// add remembers the timer of v, which is the last view of its group.
func (e *endedTimers) add(v *view) {
	timer, until := v.policy().Remainder()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.byKey == nil {
		e.byKey = make(map[model.DeliveryKey]endedTimer)
	}
	e.byKey[v.group.baseKey()] = endedTimer{timer, until}
	if len(e.byKey) >= e.pruneAt {
		maps.DeleteFunc(e.byKey, func(_ model.DeliveryKey, t endedTimer) bool { return t.until.Before(v.now) })
		e.pruneAt = 2 * len(e.byKey)
	}
}

// get returns the timer that a new group begins with.
func (e *endedTimers) get(key model.DeliveryKey) escalation.Timer {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.byKey[key].timer
}
