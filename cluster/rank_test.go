package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	"tocsin/cluster/members"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// ranks checks that the nodes have distinct ranks for every key, and counts how often each is
// first.
func (h *harness) ranks(nodes ...*node) map[*node]int {
	h.Helper()
	first := make(map[*node]int)
	for i := range 300 {
		k := key(fmt.Sprint(i))
		seen := make(map[int]bool)
		for _, n := range nodes {
			rank, of := n.Peers.Rank(k)
			if of != len(nodes) || rank < 0 || rank >= of || seen[rank] {
				h.Fatalf("node %d has rank %d of %d for %v; ranks so far %v", n.i, rank, of, k, seen)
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
				h.Errorf("node %d is first for %d of 300 keys", n.i, times)
			}
		}
		dead := except(nodes, leaderOf(nodes...))[0]
		rest := except(nodes, dead)
		dead.kill()
		h.until(30*time.Second, "gossip notices", func() bool { return rest[0].Peers.Quorum().Reachable == 2 && rest[1].Peers.Quorum().Reachable == 2 })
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
			h.Fatalf("put config: %v %v", rs, err)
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

func TestRemoveAndAddPeer(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		leader := leaderOf(nodes...)
		gone, stays := except(nodes, leader)[0], except(nodes, leader)[1]
		ctx := context.Background()
		if err := stays.remove(gone.ID()); err != nil {
			h.Fatal(err)
		}
		h.until(5*time.Second, "two voters", func() bool { return stays.Peers.Quorum().Voters == 2 && leader.Peers.Quorum().Voters == 2 })
		if _, ok := leader.machine.View().Node(gone.ID()); ok {
			h.Error("the record of the removed node stays")
		}
		time.Sleep(time.Minute)
		if s := gone.Status(); s.Node.State != model.StateRemoved && s.Node.State != model.StateCandidate || s.Cluster.Quorum.Held {
			h.Errorf("the removed node is %s, quorum %v", s.Node.State, s.Cluster.Quorum.Held)
		}
		if leader.Peers.Quorum().Voters != 2 {
			h.Error("the removed node came back by itself")
		}
		if err := stays.Members.AddPeer(ctx, gone.ID(), gone.RaftAddress()); err != nil {
			h.Fatal(err)
		}
		h.until(10*time.Second, "three voters", func() bool { return leader.Peers.Quorum().Voters == 3 && gone.Peers.Quorum().Held })
		gone.put("x")
		if err := stays.remove("nobody"); err != nil {
			h.Errorf("removing nobody: %v, want that there is nothing to do", err)
		}
		stopAll(nodes...)
	})
}

func TestLastVoterStays(t *testing.T) {
	bubble(t, func(h *harness) {
		n := h.start(1)
		<-n.Ready()
		if err := n.remove(n.ID()); !errors.Is(err, consensus.ErrRefused) {
			h.Errorf("got %v, want consensus.ErrRefused", err)
		}
		n.stop()
	})
}

func TestTransferLeadership(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		old := leaderOf(nodes...)
		next := except(nodes, old)[0]
		if err := except(nodes, old)[1].Members.TransferLeadership(context.Background(), next.ID()); err != nil {
			h.Fatal(err)
		}
		h.until(2*time.Second, "the chosen node leads", func() bool { return leaderOf(nodes...) == next })
		if err := next.Members.TransferLeadership(context.Background(), "nobody"); !errors.Is(err, consensus.ErrUnknownPeer) {
			h.Errorf("got %v, want consensus.ErrUnknownPeer", err)
		}
		old.put("x")
		stopAll(nodes...)
	})
}

func TestNonVoterFollowsAndWrites(t *testing.T) {
	bubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		b := h.start(2, peers(1))
		<-b.Ready()
		if _, err := a.Members.ChangeMember(h.Context(), members.Change{Op: members.OpDemote, Node: b.ID()}); err != nil {
			h.Fatal(err)
		}
		b.put("x")
		time.Sleep(20 * time.Second)
		if q := a.Peers.Quorum(); q.Voters != 1 {
			h.Errorf("%d voters, want 1", q.Voters)
		}
		stopAll(b, a)
	})
}

func TestMetrics(t *testing.T) {
	bubble(t, func(h *harness) {
		reg := newRegistry()
		n := h.start(1, func(o *cluster.Options) { o.Registerer = reg })
		<-n.Ready()
		n.put("x")
		got := gather(t, reg)
		for name, want := range map[string]float64{
			"alertmanager_cluster_enabled": 1, "alertmanager_cluster_members": 1, "alertmanager_cluster_failed_peers": 0,
			"alertmanager_peer_position": 0, "tocsin_raft_leader": 1, "tocsin_raft_quorum": 1, "tocsin_raft_voters": 1,
			"tocsin_raft_storage_failed": 0, "tocsin_claims_live": 0, "tocsin_overlays_pending": 0,
		} {
			if v, ok := got[name]; !ok || v != want {
				h.Errorf("%s is %v (there: %v), want %v", name, v, ok, want)
			}
		}
		n.stop()
		if left := gather(t, reg); len(left) != 0 {
			h.Errorf("metrics outlive the node: %v", left)
		}
	})
}
