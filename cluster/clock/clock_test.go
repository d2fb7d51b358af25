package clock_test

import (
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clock"
	"tocsin/fsm/model"
)

// machine has a wall clock that tests can set.
type machine struct {
	*clock.Clock
	skew time.Duration
}

func newMachine(skew time.Duration) *machine {
	m := &machine{skew: skew}
	m.Clock = clock.New(clock.Options{Wall: func() time.Time { return time.Now().Add(m.skew) }})
	return m
}

// measure records another machine's clock with the given round-trip time.
func (m *machine) measure(id model.NodeID, o *machine, trip time.Duration) {
	sent := m.Elapsed()
	time.Sleep(trip / 2)
	told := o.Report()
	time.Sleep(trip - trip/2)
	m.Observe(id, told, sent, m.Elapsed())
}

func (m *machine) offset() time.Duration { return time.Until(m.Now()) }

func all(model.NodeID) bool { return true }

// A jump of the machine's clock is followed only once the other clocks confirm it.
func TestJumpNeedsConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, c := newMachine(0), newMachine(0), newMachine(100*time.Millisecond)
		round := func() clock.Verdict {
			a.measure("b", b, 20*time.Millisecond)
			a.measure("c", c, 20*time.Millisecond)
			return a.Judge(3, all)
		}
		if v := round(); !v.Belief.Confirmed || v.Belief.Corrected || a.offset() != 0 {
			t.Fatalf("three clocks agree: %+v, off by %v", v, a.offset())
		}
		for _, step := range []time.Duration{time.Hour, -time.Hour, 3 * time.Second} {
			a.skew = step
			if off := a.offset().Abs(); off > time.Second {
				t.Errorf("set by %v: off by %v before any measurement", step, off)
			}
			select {
			case <-a.Steps():
			default:
				t.Errorf("set by %v: Steps was not signaled", step)
			}
			v := round()
			if step.Abs() > clock.Tolerance && (!v.Belief.Corrected || a.offset().Abs() > time.Second) {
				t.Errorf("set by %v: %+v, off by %v after measuring the others", step, v, a.offset())
			}
			if s := a.Status(); (s.Skew - step).Abs() > 200*time.Millisecond {
				t.Errorf("set by %v: reported skew is %v", step, s.Skew)
			}
			a.skew = 0
			if round(); a.offset() != 0 {
				t.Errorf("set back: off by %v", a.offset())
			}
		}
		// All three clocks jump, as they appear to when this machine was suspended.
		a.skew, b.skew, c.skew = time.Hour, time.Hour, time.Hour
		if round(); a.offset() != time.Hour {
			t.Errorf("all were set by an hour: off by %v", a.offset())
		}
	})
}

// Without usable measurements, the machine's clock applies from the next call of Judge.
func TestClockAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newMachine(0), newMachine(0)
		a.Judge(1, all)
		a.skew = time.Hour
		if a.offset() != 0 {
			t.Errorf("a jump was followed immediately")
		}
		if a.Judge(1, all); a.offset() != time.Hour {
			t.Errorf("alone: off by %v after its clock was set, want an hour", a.offset())
		}
		a.measure("b", b, 3*time.Second)
		a.measure("c", b, 3*time.Second)
		if v := a.Judge(3, all); v.Clocks != 1 {
			t.Errorf("%d clocks count, but the responses took 3 s", v.Clocks)
		}
	})
}

// A node whose time was confirmed ignores a jump while it is partitioned and its measurements
// expire.
func TestClockIsHeldWhileAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, c := newMachine(0), newMachine(0), newMachine(0)
		a.measure("b", b, 0)
		a.measure("c", c, 0)
		a.Judge(3, all)
		time.Sleep(20 * time.Second)
		if v := a.Judge(3, all); v.Clocks != 1 || !v.Belief.Confirmed {
			t.Fatalf("partitioned: %+v", v)
		}
		a.skew = -time.Hour
		for range 60 {
			time.Sleep(2 * time.Second)
			if a.Judge(3, all); a.offset() != 0 {
				t.Fatalf("off by %v", a.offset())
			}
		}
		a.skew = 0
		if v := a.Judge(3, all); v.Belief.Corrected || a.offset() != 0 {
			t.Errorf("set back: %+v, off by %v", v, a.offset())
		}
	})
}

// A slow measurement does not replace a recent fast one, unless the two contradict each other.
func TestPreciseMeasurementIsPreferred(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newMachine(0), newMachine(time.Minute)
		a.measure("b", b, 2*time.Millisecond)
		a.measure("b", b, 800*time.Millisecond)
		if got := a.Status().Peers["b"]; got.Error != time.Millisecond || got.Offset.Round(time.Second) != time.Minute {
			t.Errorf("measured %+v", got)
		}
		b.skew = 0
		a.measure("b", b, 800*time.Millisecond)
		if got := a.Status().Peers["b"]; got.Offset.Round(time.Second) != 0 {
			t.Errorf("after it was set: %+v", got)
		}
	})
}
