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

func (w *wallClock) set(skew time.Duration) { w.skew.Store(int64(skew)) }

func (w *wallClock) option(o *cluster.Options) {
	o.Now = func() time.Time { return time.Now().Add(time.Duration(w.skew.Load())) }
}

func (n *node) clockOffset() time.Duration { return time.Until(n.Now()).Round(time.Millisecond) }

// A node whose clock is stepped probes the other nodes at once and uses their time. All nodes
// report the skew and the correction (I16).
func TestClocksAreCompared(t *testing.T) {
	inBubble(t, func(h *harness) {
		var wall wallClock
		reg := newRegistry()
		a := h.start(1, withPeers(1, 2, 3), withExpect(3), wall.option, func(o *cluster.Options) { o.Registerer = reg })
		b, c := h.start(2, withPeers(1, 2, 3), withExpect(3)), h.start(3, withPeers(1, 2, 3), withExpect(3))
		defer stopAll(a, b, c)
		h.waitFor(10*time.Second, "three nodes ready", func() bool { return a.isReady() && b.isReady() && c.isReady() })
		time.Sleep(5 * time.Second)
		for _, step := range []time.Duration{time.Hour, -time.Hour} {
			wall.set(step)
			for range 100 {
				if offset := a.clockOffset().Abs(); offset > time.Second {
					t.Fatalf("stepped by %v: the node's time is off by %v, want at most 1s", step, offset)
				}
				time.Sleep(50 * time.Millisecond)
			}
			for _, n := range []*node{a, b, c} {
				p := peerOf(n, a.ID())
				if p.ClockSkew == nil || !p.ClockCorrected || math.Abs(*p.ClockSkew-step.Seconds()) > 1 {
					t.Errorf("stepped by %v: node %d shows %+v, want that skew and a corrected clock", step, n.num, p)
				}
				if p := peerOf(n, b.ID()); p.ClockSkew == nil || p.ClockCorrected || math.Abs(*p.ClockSkew) > 1 {
					t.Errorf("stepped by %v: node %d shows a correct clock as %+v, want no skew", step, n.num, p)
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
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		nodes[2].stop()
		skewed := &wallClock{}
		skewed.set(-time.Hour)
		restarted := h.start(3, withPeers(1, 2, 3), skewed.option)
		startedAt := time.Now()
		<-restarted.Peers.ClockSettled()
		if offset := restarted.clockOffset().Abs(); offset > time.Second {
			t.Errorf("the node's time is off by %v after ClockSettled, want at most 1s", offset)
		}
		if took := time.Since(startedAt); took > time.Second {
			t.Errorf("ClockSettled took %v with the other nodes up, want at most 1s", took)
		}
		q := restarted.Peers.Quorum()
		if !q.Held && restarted.Now().Sub(q.LostAt.Time) > time.Minute {
			t.Errorf("a correction of the clock counts as %v without a quorum", restarted.Now().Sub(q.LostAt.Time))
		}
		restarted.stop()
		h.net.Split([]string{ip(3)}, []string{ip(1), ip(2)})
		restarted = h.start(3, withPeers(1, 2, 3), skewed.option)
		startedAt = time.Now()
		<-restarted.Peers.ClockSettled()
		if took := time.Since(startedAt); took > 3*time.Second {
			t.Errorf("ClockSettled took %v during a partition, want at most 3s", took)
		}
		h.net.Heal()
		stopAll(nodes[0], nodes[1], restarted)
	})
}

// All machines were off, and the first node to start has a wrong clock and no node to compare it
// with. By that clock a silence may not have begun yet, so the node must compare clocks before it
// sends (I7).
func TestNodeThatWasAloneComparesClocksBeforeItSends(t *testing.T) {
	inBubble(t, func(h *harness) {
		stopAll(h.startThreeNodes()...)
		skewed := &wallClock{}
		skewed.set(-time.Hour)
		first := h.start(1, withPeers(1, 2, 3), skewed.option)
		<-first.Peers.ClockSettled()
		second, third := h.start(2, withPeers(1, 2, 3)), h.start(3, withPeers(1, 2, 3))
		defer stopAll(first, second, third)
		h.waitFor(10*time.Second, "the node has a quorum and has caught up", func() bool {
			return first.Peers.Quorum().Held && !first.Peers.IsBehind()
		})
		if offset := first.clockOffset().Abs(); offset > time.Second {
			t.Errorf("the node may send while its time is off by %v, want at most 1s", offset)
		}
	})
}
