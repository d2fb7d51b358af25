package dispatcher

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/sender/turn"
)

// minStall is the smallest gap between two readings of the clock that counts as a suspension of the
// process. A running dispatcher reads the clock every turn.CheckInterval.
const minStall = 3 * turn.CheckInterval

// stallClock is the dispatcher's wall clock. It also detects stalls, in which the process or its
// machine was suspended. No source can refresh an alert during a stall, so a timeout in that period
// means nothing. Before the clock returns the new time, it therefore makes the store keep the
// alerts that timed out meanwhile. A separate watcher could not do this: all timers fire at once
// after a stall, so it would race with the ticks that resolve the alerts.
//
// Setting the wall clock forward is indistinguishable from a stall, and is treated as one. If the
// clock is set back, the store is told too.
type stallClock struct {
	wall   func() time.Time
	store  *alert.Store
	logger *slog.Logger
	// last is a recent reading in Unix nanoseconds, or 0 until start.
	last atomic.Int64
	// resumeMu is held while the store is updated.
	resumeMu sync.Mutex
}

// start enables stall detection. Afterwards, c.now must be called at least every turn.CheckInterval.
func (c *stallClock) start() { c.last.Store(c.wall().UnixNano()) }

// now returns the time. The caller must not hold a lock of the store.
func (c *stallClock) now() time.Time {
	now := c.wall()
	switch last := c.last.Load(); {
	case last == 0:
	case now.UnixNano()-last >= int64(minStall):
		c.resume(now)
	case last-now.UnixNano() >= int64(minStall):
		c.rewind()
	case time.Duration(now.UnixNano()-last).Abs() >= turn.CheckInterval/2:
		c.last.CompareAndSwap(last, now.UnixNano())
	}
	return now
}

func (c *stallClock) resume(now time.Time) {
	c.resumeMu.Lock()
	defer c.resumeMu.Unlock()
	from := alert.Time(c.last.Load())
	if now.Sub(from) < minStall {
		return // another goroutine was first
	}
	if kept := c.store.Resume(from, now); kept > 0 {
		c.logger.Warn("Process was suspended; waiting for sources to resend their alerts", "duration", now.Sub(from), "alerts", kept)
	}
	c.last.Store(c.wall().UnixNano()) // a slow Resume must not look like another stall
}

func (c *stallClock) rewind() {
	c.resumeMu.Lock()
	defer c.resumeMu.Unlock()
	from, now := alert.Time(c.last.Load()), c.wall()
	if from.Sub(now) < minStall {
		return // another goroutine was first, or the caller's reading was old
	}
	c.store.Rewind(now)
	c.logger.Warn("Clock was set back", "duration", from.Sub(now))
	c.last.Store(c.wall().UnixNano())
}
