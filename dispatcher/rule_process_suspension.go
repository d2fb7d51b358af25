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
	last   atomic.Pointer[clockReading]
	// resumeMu is held while the store is updated.
	resumeMu sync.Mutex
}

// clockReading is a recent reading of a stallClock.
type clockReading struct {
	wall      int64 // in Unix nanoseconds
	monotonic time.Time
	// isPolled is set while the clock is read at least every turn.CheckInterval.
	isPolled bool
}

// expected returns the time that the clock would show now, give or take turn.CheckInterval, had it not jumped.
// While nothing polls the clock, a long gap between two readings is normal, so only a step counts as a jump. A starting
// node must detect that too: it has loaded its alerts, and adopts its peers' time as they appear (I16).
func (r *clockReading) expected() int64 {
	if r.isPolled {
		return r.wall
	}
	return r.wall + int64(time.Since(r.monotonic))
}

// next returns the reading that replaces r.
func (r *clockReading) next(wall time.Time) *clockReading {
	return &clockReading{wall: wall.UnixNano(), monotonic: time.Now(), isPolled: r.isPolled}
}

func newStallClock(wall func() time.Time, store *alert.Store, logger *slog.Logger) *stallClock {
	c := &stallClock{wall: wall, store: store, logger: logger}
	c.last.Store(&clockReading{wall: wall().UnixNano(), monotonic: time.Now()})
	return c
}

// setPolled sets whether c.now is called at least every turn.CheckInterval. A jump that no call has seen yet is left
// for the next one.
func (c *stallClock) setPolled(isPolled bool) {
	c.resumeMu.Lock()
	defer c.resumeMu.Unlock()
	c.last.Store(&clockReading{wall: c.last.Load().expected(), monotonic: time.Now(), isPolled: isPolled})
}

// Now returns the time by which to judge whether a stored alert has timed out. After a stall, any other clock shows the
// new time before the store has extended its alerts. The caller must not hold a lock of the store.
func (d *Dispatcher) Now() time.Time { return d.clock.now() }

// now returns the time. The caller must not hold a lock of the store.
func (c *stallClock) now() time.Time {
	now, last := c.wall(), c.last.Load()
	switch gap := time.Duration(now.UnixNano() - last.expected()); {
	case gap >= minStall:
		c.resume(now)
	case gap <= -minStall:
		c.rewind()
	case gap.Abs() >= turn.CheckInterval/2:
		c.last.CompareAndSwap(last, last.next(now))
	}
	return now
}

func (c *stallClock) resume(now time.Time) {
	c.resumeMu.Lock()
	defer c.resumeMu.Unlock()
	last := c.last.Load()
	from := alert.Time(last.expected())
	if now.Sub(from) < minStall {
		return // another goroutine was first
	}
	if kept := c.store.Resume(from, now); kept > 0 {
		c.logger.Warn("Process was suspended; waiting for sources to repost their alerts", "duration", now.Sub(from), "alerts", kept)
	}
	c.last.Store(last.next(c.wall())) // a slow Resume must not look like another stall
}

func (c *stallClock) rewind() {
	c.resumeMu.Lock()
	defer c.resumeMu.Unlock()
	last := c.last.Load()
	from, now := alert.Time(last.expected()), c.wall()
	if from.Sub(now) < minStall {
		return // another goroutine was first, or the caller's reading was old
	}
	c.store.Rewind(now)
	c.logger.Warn("Clock was set back", "duration", from.Sub(now))
	c.last.Store(last.next(c.wall()))
}
