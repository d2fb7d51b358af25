package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/clustertest"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// checkRanks checks that the nodes have distinct ranks for every key, and returns for how many keys
// each node ranks first.
func (h *harness) checkRanks(nodes ...*node) map[*node]int {
	h.Helper()
	first := make(map[*node]int)
	for i := range 300 {
		k := key(fmt.Sprint(i))
		seen := make(map[int]bool)
		for _, n := range nodes {
			rank, total := n.Peers.Rank(k)
			if total != len(nodes) || rank < 0 || rank >= total || seen[rank] {
				h.Fatalf("node %d has rank %d of %d for %v; want one rank per node, and the ranks %v are taken", n.num, rank, total, k, seen)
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
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		time.Sleep(time.Second)
		for n, times := range h.checkRanks(nodes...) {
			if times < 60 || times > 140 {
				h.Errorf("node %d is first for %d of 300 keys, want 60 to 140", n.num, times)
			}
		}
		dead := except(nodes, leaderOf(nodes...))[0]
		rest := except(nodes, dead)
		dead.kill()
		h.waitFor(30*time.Second, "gossip notices the missing nodes", func() bool { return rest[0].Peers.Quorum().Reachable == 2 && rest[1].Peers.Quorum().Reachable == 2 })
		time.Sleep(time.Second)
		h.checkRanks(rest...)
		stopAll(rest...)
	})
}

func TestStaleConfigAndDrainingNodesRankLast(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		v := model.ConfigVersion{YAML: []byte("route: {receiver: r}\nreceivers: [{name: r}]\n")}
		v.SHA256 = v.Sum()
		results, err := nodes[0].Raft.Propose(context.Background(), command.PutConfig{Token: token(1), Version: v})
		if err != nil || !results[0].OK() {
			h.Fatalf("PutConfig = %v, %v; want success", results, err)
		}
		for _, n := range nodes[1:] {
			n.Peers.ConfigLoaded(1)
		}
		stale := nodes[0]
		stale.Peers.ConfigLoaded(0) // it failed to load the new version
		time.Sleep(3 * time.Second)
		h.checkRanks(nodes[1:]...)
		if rank, total := stale.Peers.Rank(key("x")); rank != 2 || total != 3 {
			h.Errorf("the node with the old config ranks %d of %d, want last of 3", rank, total)
		}
		stale.Peers.ConfigLoaded(1)
		time.Sleep(3 * time.Second)
		h.checkRanks(nodes...)
		nodes[1].Peers.SetDraining(true)
		time.Sleep(3 * time.Second)
		if rank, total := nodes[1].Peers.Rank(key("x")); rank != 2 || total != 3 {
			h.Errorf("the draining node ranks %d of %d, want last of 3", rank, total)
		}
		h.checkRanks(nodes[0], nodes[2])
		stopAll(nodes...)
	})
}

// checkVersionOrder checks that the nodes have distinct fallback ranks for every key, and that they are in
// the order of the versions that the nodes run.
func (h *harness) checkVersionOrder(nodes ...*node) {
	h.Helper()
	for i := range 100 {
		k := key(fmt.Sprint(i))
		order := make([]*node, len(nodes))
		for _, n := range nodes {
			rank := n.Peers.FallbackRank(k)
			if rank >= len(nodes) || order[rank] != nil {
				h.Fatalf("node %d: FallbackRank(%v) = %d, want a rank of its own below %d", n.num, k, rank, len(nodes))
			}
			order[rank] = n
		}
		for rank, n := range order {
			if rev, before := n.Peers.Meta().ConfigRev, order[max(0, rank-1)].Peers.Meta().ConfigRev; rev > before {
				h.Fatalf("%v: version %d has rank %d, want it before version %d", k, rev, rank, before)
			}
			if first := n.Peers.First(k); !n.Peers.Quorum().Held && first != order[0].ID() {
				h.Fatalf("node %d: First(%v) = %s, want %s", n.num, k, first, order[0].ID())
			}
		}
	}
}

// I10: the newest configuration sends first, and outdated nodes still take turns. The order is the same
// with a quorum, because nodes may disagree about the quorum.
func TestNewestConfigRanksFirstWithoutAClaim(t *testing.T) {
	for _, hasQuorum := range []bool{false, true} {
		t.Run(fmt.Sprint("quorum ", hasQuorum), func(t *testing.T) {
			inBubble(t, func(h *harness) {
				nodes := h.startThreeNodes()
				defer stopAll(nodes...)
				if !hasQuorum {
					h.block(clustertest.TCP, nodes...) // gossip goes on
					h.waitFor(10*time.Second, "all nodes lose the quorum", func() bool {
						return !slices.ContainsFunc(nodes, func(n *node) bool { return n.Peers.Quorum().Held })
					})
				}
				for _, revs := range [][]uint64{{1, 1, 2}, {3, 1, 2}, {3, 3, 2}, {3, 3, 3}} {
					for i, n := range nodes {
						n.Peers.ConfigLoaded(revs[i])
					}
					time.Sleep(3 * time.Second)
					h.checkVersionOrder(nodes...)
					h.checkRanks(nodes...)
				}
				if first := h.checkRanks(nodes...); len(first) != len(nodes) {
					h.Errorf("with equal versions, %d nodes rank first for some key, want all", len(first))
				}
			})
		})
	}
}

// slowApply delays each write to the state file.
type slowApply struct{ wait func() }

func (slowApply) BeforeWrite() error { return nil }

func (s slowApply) BeforeApply() error { s.wait(); return nil }

// The node is in contact with its leader, but has not yet applied the entries that were committed
// while it was down. It must rank last until it has.
func TestNodeThatIsBehindTakesNoTurns(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		lagging := except(nodes, leader)[0]
		rest := except(nodes, lagging)
		lagging.stop()
		leader.putSilence("meanwhile")
		var diskIsFast atomic.Bool
		restarted := h.start(lagging.num, withPeers(1, 2, 3), func(o *cluster.Options) {
			o.Disk = slowApply{func() {
				if !diskIsFast.Load() {
					time.Sleep(4 * time.Second)
				}
			}}
		})
		h.waitFor(3*time.Second, "the node reaches its leader", func() bool { return restarted.Peers.Quorum().Held })
		for !restarted.hasSilence("meanwhile") {
			for i := range 10 {
				if rank, total := restarted.Peers.Rank(key(string(rune('a' + i)))); rank != 2 || total != 3 {
					t.Fatalf("Rank() = %d of %d while the node is behind, want last of 3", rank, total)
				}
			}
			if q := restarted.Peers.Quorum(); !q.Held {
				t.Fatalf("Quorum() = %+v, want it held", q)
			}
			time.Sleep(50 * time.Millisecond)
		}
		diskIsFast.Store(true)
		h.waitFor(10*time.Second, "all three nodes are senders", func() bool {
			for _, n := range append(rest, restarted) {
				if _, total := n.Peers.Rank(key("x")); total != 3 {
					return false
				}
			}
			return true
		})
		h.checkRanks(append(rest, restarted)...)
		stopAll(append(rest, restarted)...)
	})
}

// A node that does not have all alerts yet ranks behind the others.
func TestNodeRanksLastUntilSendingIsEnabled(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		nodes[2].stop()
		fresh, err := h.open(3, withPeers(1, 2, 3), withExpect(3))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		fresh.cancel, fresh.done = cancel, make(chan error, 1)
		go func() { fresh.done <- fresh.Run(ctx) }()
		nodes[2] = fresh
		h.waitFor(20*time.Second, "the node is back", fresh.isReady)
		time.Sleep(5 * time.Second)
		for i := range 20 {
			k := key(string(rune('a' + i)))
			if _, total := nodes[0].Peers.Rank(k); total != 2 {
				t.Fatalf("got %d senders, want 2", total)
			}
			if rank, total := fresh.Peers.Rank(k); rank != 2 || total != 3 {
				t.Fatalf("Rank() before EnableSending = %d of %d, want last of 3", rank, total)
			}
		}
		if p := peerOf(nodes[0], fresh.ID()); !p.Silent || !p.Voter {
			t.Errorf("a peer sees the node as %+v, want a voter with Silent set", p)
		}
		fresh.Peers.EnableSending()
		h.waitFor(3*time.Second, "all three nodes are senders", func() bool {
			_, total := nodes[0].Peers.Rank(key("x"))
			return total == 3
		})
	})
}
