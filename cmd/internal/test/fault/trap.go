//go:build linux

package fault

import (
	"sync"
	"time"
)

// Trap pauses a sender once, at one of three points of a delivery:
//
//   - Before it connects: put a Gate in front of the receiver, wait until Gate.Dialing returns
//     the sender, call Trigger, and open the gate.
//   - During the request: the receiver calls Trigger and delays its response until Done.
//   - After the request: the receiver calls Trigger and responds at once, so the response waits
//     unread in the sender's socket. Calling Trigger after responding could be too late.
//
// A Trap is safe for concurrent use.
type Trap struct {
	duration time.Duration

	once sync.Once
	done chan struct{}

	mu  sync.Mutex
	pid int
	err error
}

// NewTrap returns a trap that pauses a process for the given duration.
func NewTrap(duration time.Duration) *Trap {
	return &Trap{duration: duration, done: make(chan struct{})}
}

// Trigger pauses the process and returns true once it has stopped. Only the first call has an
// effect; later calls return false.
func (t *Trap) Trigger(pid int) (first bool) {
	t.once.Do(func() {
		first = true
		err := Pause(pid)
		t.record(pid, err)
		if err != nil {
			close(t.done)
			return
		}
		time.AfterFunc(t.duration, func() {
			t.record(pid, Resume(pid))
			close(t.done)
		})
	})
	return first
}

func (t *Trap) record(pid int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pid, t.err = pid, err
}

// PausedPID returns the process that the trap paused, or 0 before Trigger.
func (t *Trap) PausedPID() (pid int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.pid
}

// Done returns a channel that is closed when the pause is over.
func (t *Trap) Done() <-chan struct{} { return t.done }

// Err returns the error from pausing or resuming the process.
func (t *Trap) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}
