package dispatcher

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/sender/turn"
)

// A node's virtual machine is paused at 10:00 for ten minutes. Prometheus posted DiskFull just before, with an endsAt
// of 10:04, and cannot refresh it during the pause.
//
// Without this rule, the first tick at 10:10 would find DiskFull timed out, and notify it as resolved while it fires.
//
// So the dispatcher's clock detects such a stall. Before it returns the new time, it makes the store keep the alerts
// that timed out meanwhile as firing, until Prometheus has had time to repost them.

// minStall is the smallest gap between two readings of the clock that counts as a suspension of the process. A running
// dispatcher reads the clock every turn.CheckInterval.
const minStall = 3 * turn.CheckInterval

// stallClock is the dispatcher's wall clock, which detects stalls. A separate watcher could not do that: all timers
// fire at once after a stall, so it would race with the ticks that resolve the alerts.
//
// A clock that is set forward looks like a stall, and is treated as one. If it is set back, the store corrects its
// times.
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
		c.logger.Warn("Process was suspended; waiting for sources to repost their alerts", "duration", now.Sub(from), "alerts", kept)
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
