package dispatcher

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/alert"
)

// minStall is the time between two readings of the clock from which on the process counts as
// having stood still. A running dispatcher reads the clock every checkInterval.
const minStall = 3 * checkInterval

// stallClock is the dispatcher's wall clock. When the process or its machine has stood still, no
// source could refresh an alert, so the clock has the store keep those that timed out before it
// returns the new time. It is part of the clock because all timers fire at once after a stall: a
// separate watcher would race with the ticks that resolve the alerts.
//
// A wall clock that is set forward looks the same, and is treated the same.
type stallClock struct {
	wall   func() time.Time
	store  *alert.Store
	logger *slog.Logger
	// last is a recent reading in Unix nanoseconds, or 0 until start.
	last atomic.Int64
	// resuming is held while the store is updated.
	resuming sync.Mutex
}

// start begins to look for stalls. From then on, now must be called every checkInterval.
func (c *stallClock) start() { c.last.Store(c.wall().UnixNano()) }

// now returns the time. The caller must not hold a lock of the store.
func (c *stallClock) now() time.Time {
	now := c.wall()
	switch last := c.last.Load(); {
	case last == 0:
	case now.UnixNano()-last >= int64(minStall):
		c.resume(now)
	case time.Duration(now.UnixNano()-last).Abs() >= checkInterval/2:
		c.last.CompareAndSwap(last, now.UnixNano())
	}
	return now
}

func (c *stallClock) resume(now time.Time) {
	c.resuming.Lock()
	defer c.resuming.Unlock()
	from := alert.Time(c.last.Load())
	if now.Sub(from) < minStall {
		return // another goroutine was first
	}
	if kept := c.store.Resume(from, now); kept > 0 {
		c.logger.Warn("Process was suspended; waiting for sources to resend their alerts", "duration", now.Sub(from), "alerts", kept)
	}
	c.last.Store(c.wall().UnixNano()) // the time that this took is no further stall
}
