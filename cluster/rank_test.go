package cluster_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// checkRanks checks that the nodes have distinct ranks for every key, and returns for how many keys
// each node ranks first.
func (h *harness) ranks(nodes ...*node) map[*node]int {
	h.Helper()
	first := make(map[*node]int)
	for i := range 300 {
		k := key(fmt.Sprint(i))
		seen := make(map[int]bool)
		for _, n := range nodes {
			rank, of := n.Peers.Rank(k)
			if of != len(nodes) || rank < 0 || rank >= of || seen[rank] {
				h.Fatalf("node %d has rank %d of %d for %v; want one rank per node, and the ranks %v are taken", n.i, rank, of, k, seen)
			}
			seen[rank] = true
			if rank == 0 {
				first[n]++
			}
		}
	}
	return first
}

func TestRanksAgreeAndSpread(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		time.Sleep(time.Second)
		for n, times := range h.ranks(nodes...) {
			if times < 60 || times > 140 {
				h.Errorf("node %d is first for %d of 300 keys, want 60 to 140", n.i, times)
			}
		}
		dead := except(nodes, leaderOf(nodes...))[0]
		rest := except(nodes, dead)
		dead.kill()
		h.until(30*time.Second, "gossip notices the missing nodes", func() bool { return rest[0].Peers.Quorum().Reachable == 2 && rest[1].Peers.Quorum().Reachable == 2 })
		time.Sleep(time.Second)
		h.ranks(rest...)
		stopAll(rest...)
	})
}

func TestStaleConfigAndDrainingNodesRankLast(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		v := model.ConfigVersion{YAML: []byte("route: {receiver: r}\nreceivers: [{name: r}]\n")}
		v.SHA256 = v.Sum()
		rs, err := nodes[0].Raft.Propose(context.Background(), command.PutConfig{Token: token(1), Version: v})
		if err != nil || !rs[0].OK() {
			h.Fatalf("PutConfig = %v, %v; want success", rs, err)
		}
		for _, n := range nodes[1:] {
			n.Peers.ConfigLoaded(1)
		}
		stale := nodes[0]
		stale.Peers.ConfigLoaded(0) // it failed to load the new version
		time.Sleep(3 * time.Second)
		h.ranks(nodes[1:]...)
		if rank, of := stale.Peers.Rank(key("x")); rank != 2 || of != 3 {
			h.Errorf("the node with the old config ranks %d of %d, want last of 3", rank, of)
		}
		stale.Peers.ConfigLoaded(1)
		time.Sleep(3 * time.Second)
		h.ranks(nodes...)
		nodes[1].Peers.SetDraining(true)
		time.Sleep(3 * time.Second)
		if rank, of := nodes[1].Peers.Rank(key("x")); rank != 2 || of != 3 {
			h.Errorf("the draining node ranks %d of %d, want last of 3", rank, of)
		}
		h.ranks(nodes[0], nodes[2])
		stopAll(nodes...)
	})
}

// slowApply delays each write to the state file.
type slowApply struct{ wait func() }

func (slowApply) BeforeWrite() error { return nil }

func (s slowApply) BeforeApply() error { s.wait(); return nil }

// The node is in contact with its leader, but has not yet applied the entries that were committed
// while it was down. It must rank last until it has.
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
		h.until(3*time.Second, "the node reaches its leader", func() bool { return again.Peers.Quorum().Held })
		for !again.has("meanwhile") {
			for i := range 10 {
				if rank, of := again.Peers.Rank(key(string(rune('a' + i)))); rank != 2 || of != 3 {
					t.Fatalf("Rank() = %d of %d while the node is behind, want last of 3", rank, of)
				}
			}
			if q := again.Peers.Quorum(); !q.Held {
				t.Fatalf("Quorum() = %+v, want it held", q)
			}
			time.Sleep(50 * time.Millisecond)
		}
		quick.Store(true)
		h.until(10*time.Second, "all three nodes are senders", func() bool {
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

// A node that does not have all alerts yet ranks behind the others.
func TestNodeRanksLastUntilSendingIsEnabled(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		defer stopAll(nodes...)
		nodes[2].stop()
		fresh, err := h.open(3, peers(1, 2, 3), expect(3))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		fresh.cancel, fresh.done = cancel, make(chan error, 1)
		go func() { fresh.done <- fresh.Run(ctx) }()
		nodes[2] = fresh
		h.until(20*time.Second, "the node is back", fresh.isReady)
		time.Sleep(5 * time.Second)
		for i := range 20 {
			k := key(string(rune('a' + i)))
			if _, of := nodes[0].Peers.Rank(k); of != 2 {
				t.Fatalf("got %d senders, want 2", of)
			}
			if rank, of := fresh.Peers.Rank(k); rank != 2 || of != 3 {
				t.Fatalf("Rank() before EnableSending = %d of %d, want last of 3", rank, of)
			}
		}
		if p := peerOf(nodes[0], fresh.ID()); !p.Silent || !p.Voter {
			t.Errorf("a peer sees the node as %+v, want a voter with Silent set", p)
		}
		fresh.Peers.EnableSending()
		h.until(3*time.Second, "all three nodes are senders", func() bool {
			_, of := nodes[0].Peers.Rank(key("x"))
			return of == 3
		})
	})
}
