//go:build system

package fault_test

import (
	"fmt"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
)

// clockReading holds the clocks of a process, and the test's own time before and after it asked for
// them.
type clockReading struct {
	wall          time.Time
	mono          time.Duration // since the start of the process
	before, after time.Time
}

func readClocks(c *child) clockReading {
	c.t.Helper()
	r := clockReading{before: time.Now()}
	var wall int64
	if _, err := fmt.Sscan(c.call("clock"), &wall, (*int64)(&r.mono)); err != nil {
		c.t.Fatal(err)
	}
	r.after = time.Now()
	r.wall = time.Unix(0, wall)
	return r
}

func TestClock(t *testing.T) {
	t.Parallel()
	c, other := startChild(t), startChild(t)
	readClocks(c) // wait until it is running
	clock, err := fault.OpenClock(c.pid())
	noError(t, err)
	last := readClocks(c)
	for _, offset := range []time.Duration{
		time.Hour, -time.Hour, 0, 250 * time.Millisecond, -1500 * time.Millisecond, -time.Nanosecond, 24 * 365 * time.Hour, 0,
	} {
		check(t, clock.Step(offset))
		for range 20 {
			r := readClocks(c)
			lo, hi := r.before.Add(offset).Round(0), r.after.Add(offset).Round(0)
			if r.wall.Before(lo) || r.wall.After(hi) {
				t.Fatalf("with an offset of %v the clock shows %v, want between %v and %v", offset, r.wall, lo, hi)
			}
			minElapsed, maxElapsed := r.before.Sub(last.after), r.after.Sub(last.before)
			if elapsed := r.mono - last.mono; elapsed < minElapsed || elapsed > maxElapsed {
				t.Fatalf("with an offset of %v the monotonic clock advanced by %v, want between %v and %v", offset, elapsed, minElapsed, maxElapsed)
			}
			last = r
		}
		if r := readClocks(other); r.wall.Before(r.before.Round(0)) || r.wall.After(r.after.Round(0)) {
			t.Fatalf("the clock of another process shows %v, want between %v and %v", r.wall, r.before, r.after)
		}
	}
}

func TestClockOfExitedProcess(t *testing.T) {
	t.Parallel()
	c := startChild(t)
	readClocks(c) // wait until it is running
	clock, err := fault.OpenClock(c.pid())
	noError(t, err)
	check(t, fault.Kill(c.pid()))
	if err := clock.Step(time.Hour); err == nil {
		t.Error("Step succeeded for a process that has exited")
	}
	if _, err := fault.OpenClock(c.pid()); err == nil {
		t.Error("OpenClock succeeded for a process that has exited")
	}
}
