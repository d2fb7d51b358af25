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
func (m *machine) measure(id model.NodeID, peer *machine, roundTrip time.Duration) {
	sent := m.Elapsed()
	time.Sleep(roundTrip / 2)
	report := peer.Report()
	time.Sleep(roundTrip - roundTrip/2)
	m.Observe(id, report, sent, m.Elapsed())
}

func (m *machine) offset() time.Duration { return time.Until(m.Now()) }

func everyNode(model.NodeID) bool { return true }

// A jump of the machine's clock is followed only once the other clocks confirm it.
func TestJumpNeedsConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, c := newMachine(0), newMachine(0), newMachine(100*time.Millisecond)
		measureAndJudge := func() clock.Verdict {
			a.measure("b", b, 20*time.Millisecond)
			a.measure("c", c, 20*time.Millisecond)
			return a.Judge(3, everyNode)
		}
		if v := measureAndJudge(); !v.Belief.Confirmed || v.Belief.Corrected || a.offset() != 0 {
			t.Fatalf("with three agreeing clocks: verdict = %+v, offset = %v; want confirmed, uncorrected and 0", v, a.offset())
		}
		for _, step := range []time.Duration{time.Hour, -time.Hour, 3 * time.Second} {
			a.skew = step
			if off := a.offset().Abs(); off > time.Second {
				t.Errorf("jump of %v: offset before any measurement = %v, want at most 1s", step, off)
			}
			select {
			case <-a.Steps():
			default:
				t.Errorf("jump of %v: Steps was not signaled", step)
			}
			v := measureAndJudge()
			if step.Abs() > clock.Tolerance && (!v.Belief.Corrected || a.offset().Abs() > time.Second) {
				t.Errorf("jump of %v: after measuring the peers, verdict = %+v, offset = %v; want corrected to within 1s", step, v, a.offset())
			}
			if s := a.Status(); (s.Skew - step).Abs() > 200*time.Millisecond {
				t.Errorf("jump of %v: Skew = %v, want the size of the jump", step, s.Skew)
			}
			a.skew = 0
			measureAndJudge()
			if a.offset() != 0 {
				t.Errorf("after undoing the jump: offset = %v, want 0", a.offset())
			}
		}
		// All three clocks jump, as they appear to when this machine was suspended.
		a.skew, b.skew, c.skew = time.Hour, time.Hour, time.Hour
		measureAndJudge()
		if a.offset() != time.Hour {
			t.Errorf("after all clocks jumped by 1h: offset = %v, want 1h", a.offset())
		}
	})
}

// Without usable measurements, the machine's clock applies from the next call of Judge.
func TestClockAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newMachine(0), newMachine(0)
		a.Judge(1, everyNode)
		a.skew = time.Hour
		if a.offset() != 0 {
			t.Errorf("a jump was followed immediately")
		}
		a.Judge(1, everyNode)
		if a.offset() != time.Hour {
			t.Errorf("single node: offset after a jump = %v, want 1h", a.offset())
		}
		a.measure("b", b, 3*time.Second)
		a.measure("c", b, 3*time.Second)
		if v := a.Judge(3, everyNode); v.Clocks != 1 {
			t.Errorf("Clocks = %d, want 1, because both responses were too slow", v.Clocks)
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
		a.Judge(3, everyNode)
		time.Sleep(20 * time.Second)
		if v := a.Judge(3, everyNode); v.Clocks != 1 || !v.Belief.Confirmed {
			t.Fatalf("verdict during a partition = %+v, want one clock and a confirmed time", v)
		}
		a.skew = -time.Hour
		for range 60 {
			time.Sleep(2 * time.Second)
			a.Judge(3, everyNode)
			if a.offset() != 0 {
				t.Fatalf("offset = %v, want 0", a.offset())
			}
		}
		a.skew = 0
		if v := a.Judge(3, everyNode); v.Belief.Corrected || a.offset() != 0 {
			t.Errorf("after undoing the jump: verdict = %+v, offset = %v; want uncorrected and 0", v, a.offset())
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
			t.Errorf("peer clock = %+v, want an offset of 1m with an error of 1ms", got)
		}
		b.skew = 0
		a.measure("b", b, 800*time.Millisecond)
		if got := a.Status().Peers["b"]; got.Offset.Round(time.Second) != 0 {
			t.Errorf("peer clock after its jump = %+v, want an offset of 0", got)
		}
	})
}
