package cluster_test

import (
	"math"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cluster"
)

// wallClock is a machine's wall clock that can be set.
type wallClock struct{ skew atomic.Int64 }

func (w *wallClock) set(to time.Duration) { w.skew.Store(int64(to)) }

func (w *wallClock) option(o *cluster.Options) {
	o.Now = func() time.Time { return time.Now().Add(time.Duration(w.skew.Load())) }
}

func (n *node) clockOffset() time.Duration { return time.Until(n.Now()).Round(time.Millisecond) }

// A node whose clock is stepped probes the other nodes at once and uses their time. All nodes
// report the skew and the correction (I16).
func TestClocksAreCompared(t *testing.T) {
	bubble(t, func(h *harness) {
		var wall wallClock
		reg := newRegistry()
		a := h.start(1, peers(1, 2, 3), expect(3), wall.option, func(o *cluster.Options) { o.Registerer = reg })
		b, c := h.start(2, peers(1, 2, 3), expect(3)), h.start(3, peers(1, 2, 3), expect(3))
		defer stopAll(a, b, c)
		h.until(10*time.Second, "three nodes ready", func() bool { return a.isReady() && b.isReady() && c.isReady() })
		time.Sleep(5 * time.Second)
		for _, step := range []time.Duration{time.Hour, -time.Hour} {
			wall.set(step)
			for range 100 {
				if off := a.clockOffset().Abs(); off > time.Second {
					t.Fatalf("stepped by %v: the node's time is off by %v, want at most 1s", step, off)
				}
				time.Sleep(50 * time.Millisecond)
			}
			for _, n := range []*node{a, b, c} {
				p := peerOf(n, a.ID())
				if p.ClockSkew == nil || !p.ClockCorrected || math.Abs(*p.ClockSkew-step.Seconds()) > 1 {
					t.Errorf("stepped by %v: node %d shows %+v, want that skew and a corrected clock", step, n.i, p)
				}
				if p := peerOf(n, b.ID()); p.ClockSkew == nil || p.ClockCorrected || math.Abs(*p.ClockSkew) > 1 {
					t.Errorf("stepped by %v: node %d shows a correct clock as %+v, want no skew", step, n.i, p)
				}
			}
			m := gather(t, reg)
			if got := m["tocsin_clock_own_skew_seconds"]; got < step.Seconds()-1 || got > step.Seconds()+1 || m["tocsin_clock_corrected"] != 1 {
				t.Errorf("stepped by %v: metrics report a skew of %v, corrected %v; want that skew, corrected", step, got, m["tocsin_clock_corrected"])
			}
			if got := -m["tocsin_clock_skew_seconds"]; got < step.Seconds()-1 || got > step.Seconds()+1 {
				t.Errorf("stepped by %v: a peer's clock is reported as %v s ahead, want the opposite of the step", step, -got)
			}
			wall.set(0)
			time.Sleep(5 * time.Second)
		}
		if p := peerOf(b, a.ID()); p.ClockCorrected || a.clockOffset() != 0 {
			t.Errorf("after the clock was set right: peer = %+v, want no correction", p)
		}
	})
}

// A node that starts with a wrong clock must have corrected it by the time ClockSettled is closed.
// The channel is closed at once if the other nodes are up, and after a short timeout if they are
// not.
func TestClockIsCorrectedWhenSettled(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		nodes[2].stop()
		wrong := &wallClock{}
		wrong.set(-time.Hour)
		again := h.start(3, peers(1, 2, 3), wrong.option)
		begun := time.Now()
		<-again.Peers.ClockSettled()
		if off := again.clockOffset().Abs(); off > time.Second {
			t.Errorf("the node's time is off by %v after ClockSettled, want at most 1s", off)
		}
		if took := time.Since(begun); took > time.Second {
			t.Errorf("ClockSettled took %v with the other nodes up, want at most 1s", took)
		}
		q := again.Peers.Quorum()
		if !q.Held && again.Now().Sub(q.LostAt.Time) > time.Minute {
			t.Errorf("a correction of the clock counts as %v without a quorum", again.Now().Sub(q.LostAt.Time))
		}
		again.stop()
		h.net.Split([]string{ip(3)}, []string{ip(1), ip(2)})
		again = h.start(3, peers(1, 2, 3), wrong.option)
		begun = time.Now()
		<-again.Peers.ClockSettled()
		if took := time.Since(begun); took > 3*time.Second {
			t.Errorf("ClockSettled took %v during a partition, want at most 3s", took)
		}
		h.net.Heal()
		stopAll(nodes[0], nodes[1], again)
	})
}

// All machines were off, and the first node to start has a wrong clock and no node to compare it
// with. By that clock a silence may not have begun yet, so the node must compare clocks before it
// sends (I7).
func TestNodeThatWasAloneComparesClocksBeforeItSends(t *testing.T) {
	bubble(t, func(h *harness) {
		stopAll(h.trio()...)
		wrong := &wallClock{}
		wrong.set(-time.Hour)
		first := h.start(1, peers(1, 2, 3), wrong.option)
		<-first.Peers.ClockSettled()
		second, third := h.start(2, peers(1, 2, 3)), h.start(3, peers(1, 2, 3))
		defer stopAll(first, second, third)
		h.until(10*time.Second, "the node has a quorum and has caught up", func() bool {
			return first.Peers.Quorum().Held && !first.Peers.IsBehind()
		})
		if off := first.clockOffset().Abs(); off > time.Second {
			t.Errorf("the node may send while its time is off by %v, want at most 1s", off)
		}
	})
}
