package cluster_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/fsm/model"
)

// checkRemove asks n to remove a member. If wantRefusal is empty, the removal must succeed with a
// message that contains wantMessage. Otherwise it must be refused with an error that contains
// wantRefusal.
func (n *node) checkRemove(id model.NodeID, wantMessage, wantRefusal string) {
	n.h.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	got, err := n.Members.Remove(ctx, id, false)
	switch {
	case wantRefusal == "" && (err != nil || !strings.Contains(got, wantMessage)):
		n.h.Errorf("remove %s: got %q, %v; want %q", id, got, err, wantMessage)
	case wantRefusal != "" && (!errors.Is(err, consensus.ErrRefused) || !strings.Contains(err.Error(), wantRefusal)):
		n.h.Errorf("remove %s: got %q, %v; want to be refused with %q", id, got, err, wantRefusal)
	}
}

// Any node accepts a removal. It is idempotent, and must not cost the quorum.
func TestRemoveMember(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		a, b := except(nodes, leader)[0], except(nodes, leader)[1]
		a.checkRemove("nobody", "nothing to do", "")
		b.stop()
		h.waitFor(20*time.Second, "the stopped node counts as dead", func() bool { return leader.Peers.Quorum().Reachable == 2 })
		leader.checkRemove(a.ID(), "", "which is not a quorum; bring back or remove node am")
		leader.checkRemove(b.ID(), "removed node am", "")
		leader.checkRemove(b.ID(), "nothing to do", "")
		leader.checkRemove(a.ID(), "removed", "")
		leader.checkRemove(leader.ID(), "", "is the only voter")
		leader.putSilence("alone")
		if got := leader.Status().FormerPeers; len(got) != 2 || got[0].Name != a.Name() || got[1].ID != b.ID() {
			h.Errorf("the former peers are %+v, want the two removed nodes, the last one first", got)
		}
		stopAll(a, leader)
	})
}

// Every node knows the applied index and the last contact of every other node.
func TestPeersReportTheirProgress(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		nodes[0].putSilence("x")
		h.assertSameState(nodes...)
		for _, n := range nodes {
			n.Peers.ProbeAll(context.Background())
			for _, p := range n.Status().Peers {
				if p.Applied != n.machine.View().Index() || time.Since(p.Contact.Time) > time.Second || p.Commands == 0 {
					h.Errorf("node %d: peer %s at index %d, last contact %v ago, command version %d; want the current index, a recent contact and a version", n.num, p.Name, p.Applied, time.Since(p.Contact.Time), p.Commands)
				}
			}
		}
		stopAll(nodes...)
	})
}

// A leader adds a node and loses its quorum before that entry is committed. Only the new node's own
// log lists it as a member, so it must ask the next leader to add it again (I20).
func TestLostJoinIsRepeated(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		rest := except(nodes, leader)
		h.copyKey(leader.num, 4) // a leader without a quorum admits no node
		restIPs := []string{ip(rest[0].num), ip(rest[1].num)}
		h.net.Split([]string{ip(leader.num)}, restIPs)
		d := h.start(4, withPeers(leader.num))
		defer stopAll(append(nodes, d)...)
		h.waitFor(5*time.Second, "the new node has the entry that adds it", d.Raft.IsMember)
		h.net.Split([]string{ip(4)}, restIPs)
		h.waitFor(10*time.Second, "another leader", func() bool { return rest[0].Raft.IsLeader() || rest[1].Raft.IsLeader() })
		if cfg, _ := leaderOf(rest...).Raft.Configuration(); cfg.Has(d.ID()) {
			h.Error("the next leader has the entry that adds the node, want it lost")
		}
		h.net.Heal()
		h.waitFor(10*time.Second, "the node is a voter", func() bool { return isVoter(rest[0], d.ID()) && d.Raft.HasQuorum() })
		d.putSilence("one")
	})
}

// A new member that does not learn of its removal asks to be added again, as it would after a lost
// join. The leader must refuse.
func TestRemovedNewMemberStaysOut(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withPeers(4))
		leader := leaderOf(nodes...)
		h.net.Delay(ip(leader.num), ip(4), 50*time.Millisecond)
		d := h.start(4, withPeers(leader.num))
		defer stopAll(append(nodes, d)...)
		h.waitFor(5*time.Second, "the new node has the entry that adds it", d.Raft.IsMember)
		h.net.Split([]string{ip(4)}, []string{ip(1), ip(2), ip(3)})
		h.noError(leader.remove(d.ID()))
		time.Sleep(30 * time.Second) // the leader's last request times out
		h.net.Heal()
		time.Sleep(30 * time.Second)
		if cfg, _ := leader.Raft.Configuration(); cfg.Has(d.ID()) {
			h.Error("the removed node is a member again")
		}
	})
}

func TestRemovedNodeStaysOut(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		removed, follower := except(nodes, leader)[0], except(nodes, leader)[1]
		if err := follower.remove(removed.ID()); err != nil {
			h.Fatal(err)
		}
		h.waitFor(5*time.Second, "two voters", func() bool { return follower.Peers.Quorum().Voters == 2 && leader.Peers.Quorum().Voters == 2 })
		if _, ok := leader.machine.View().Node(removed.ID()); ok {
			h.Error("the removed node still has a node record")
		}
		time.Sleep(time.Minute)
		if s := removed.Status(); s.Node.State != model.StateRemoved && s.Node.State != model.StateCandidate || s.Cluster.Quorum.Held {
			h.Errorf("the removed node is %s, quorum %v; want it removed or a candidate, without a quorum", s.Node.State, s.Cluster.Quorum.Held)
		}
		if leader.Peers.Quorum().Voters != 2 {
			h.Error("the removed node came back by itself")
		}
		if err := follower.remove("nobody"); err != nil {
			h.Errorf("removing an unknown node: %v, want success", err)
		}
		stopAll(nodes...)
	})
}

func TestLastVoterStays(t *testing.T) {
	inBubble(t, func(h *harness) {
		n := h.start(1)
		<-n.Ready()
		if err := n.remove(n.ID()); !errors.Is(err, consensus.ErrRefused) {
			h.Errorf("got %v, want consensus.ErrRefused", err)
		}
		n.stop()
	})
}

func TestNonVoterFollowsAndWrites(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		b := h.start(2, withPeers(1))
		b.Peers.SetDraining(true) // keeps it from being promoted
		<-b.Ready()
		b.putSilence("x")
		time.Sleep(20 * time.Second)
		if q := a.Peers.Quorum(); q.Voters != 1 {
			h.Errorf("%d voters, want 1", q.Voters)
		}
		stopAll(b, a)
	})
}
