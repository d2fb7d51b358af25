package clustertest

import (
	"sync"
	"time"
)

// deadline is a point in time that can be changed while a goroutine waits for it.
type deadline struct {
	mu    sync.Mutex
	at    time.Time
	moved chan struct{}
}

func newDeadline() *deadline { return &deadline{moved: make(chan struct{})} }

func (d *deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.at = t
	close(d.moved)
	d.moved = make(chan struct{})
}

func (d *deadline) get() (time.Time, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.at, d.moved
}

// wait blocks until pause has elapsed, either channel is closed, or the deadline is changed. If
// pause is 0, it does not end the wait. wait returns false if the deadline has passed.
func (d *deadline) wait(pause time.Duration, a, b <-chan struct{}) bool {
	at, moved := d.get()
	var expired, retry <-chan time.Time
	if !at.IsZero() {
		left := time.Until(at)
		if left <= 0 {
			return false
		}
		t := time.NewTimer(left)
		defer t.Stop()
		expired = t.C
	}
	if pause > 0 {
		t := time.NewTimer(pause)
		defer t.Stop()
		retry = t.C
	}
	select {
	case <-expired:
		return false
	case <-retry:
	case <-a:
	case <-b:
	case <-moved:
	}
	return true
}
