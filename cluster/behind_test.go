package cluster_test

import (
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cluster"
)

// slowApply delays each write to the state file.
type slowApply struct{ wait func() }

func (slowApply) BeforeWrite() error { return nil }

func (s slowApply) BeforeApply() error { s.wait(); return nil }

// The node is in contact with its leader, but has not yet applied what was settled while it was
// down.
func TestNodeThatIsBehindTakesNoTurns(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		leader := leaderOf(nodes...)
		lost := except(nodes, leader)[0]
		rest := except(nodes, lost)
		lost.stop()
		leader.put("meanwhile")
		var quick atomic.Bool
		again := h.start(lost.i, peers(1, 2, 3), func(o *cluster.Options) {
			o.Disk = slowApply{func() {
				if !quick.Load() {
					time.Sleep(4 * time.Second)
				}
			}}
		})
		h.until(3*time.Second, "it reaches its leader", func() bool { return again.Peers.Quorum().Held })
		for !again.has("meanwhile") {
			for i := range 10 {
				if rank, of := again.Peers.Rank(key(string(rune('a' + i)))); rank != 2 || of != 3 {
					t.Fatalf("it ranks %d of %d though it is behind", rank, of)
				}
			}
			if q := again.Peers.Quorum(); !q.Held {
				t.Fatalf("%+v", q)
			}
			time.Sleep(50 * time.Millisecond)
		}
		quick.Store(true)
		h.until(10*time.Second, "all three take turns", func() bool {
			for _, n := range append(rest, again) {
				if _, of := n.Peers.Rank(key("x")); of != 3 {
					return false
				}
			}
			return true
		})
		h.ranks(append(rest, again)...)
		stopAll(append(rest, again)...)
	})
}
