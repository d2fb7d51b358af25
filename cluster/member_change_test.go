package cluster_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/members"
	"tocsin/fsm/model"
)

// checkChange asks n to change a member. If wantRefusal is empty, the change must succeed with a
// message that contains wantMessage. Otherwise it must be refused with an error that contains
// wantRefusal.
func (n *node) checkChange(t members.Change, wantMessage, wantRefusal string) {
	n.h.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	got, err := n.Members.ChangeMember(ctx, t)
	switch {
	case wantRefusal == "" && (err != nil || !strings.Contains(got, wantMessage)):
		n.h.Errorf("%s %s: got %q, %v; want %q", t.Op, t.Node, got, err, wantMessage)
	case wantRefusal != "" && (!errors.Is(err, consensus.ErrRefused) || !strings.Contains(err.Error(), wantRefusal)):
		n.h.Errorf("%s %s: got %q, %v; want to be refused with %q", t.Op, t.Node, got, err, wantRefusal)
	}
}

// Any node accepts a change, each change is idempotent, and none may cost the quorum.
func TestChangeMember(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		a, b := except(nodes, leader)[0], except(nodes, leader)[1]
		a.checkChange(members.Change{Op: members.OpDemote, Node: b.ID()}, "is now a non-voter", "")
		a.checkChange(members.Change{Op: members.OpDemote, Node: b.ID()}, "nothing to do", "")
		time.Sleep(5 * time.Second)
		if isVoter(leader, b.ID()) {
			h.Error("the autopilot promoted a demoted node")
		}
		a.checkChange(members.Change{Op: members.OpDemote, Node: leader.ID()}, "", "is the leader; run")
		b.checkChange(members.Change{Op: members.OpPromote, Node: b.ID()}, "is now a voter", "")
		b.checkChange(members.Change{Op: members.OpPromote, Node: b.ID()}, "is already a voter: nothing to do", "")
		a.checkChange(members.Change{Op: members.OpPromote, Node: "nobody"}, "", "not a member of the cluster")
		a.checkChange(members.Change{Op: members.OpRemove, Node: "nobody"}, "nothing to do", "")
		a.checkChange(members.Change{Op: "polish", Node: b.ID()}, "", "unknown member change")

		a.checkChange(members.Change{Op: members.OpAddress, Node: b.ID(), Address: ip(9) + ":9094"}, "", "start it with --raft.advertise-address")
		a.checkChange(members.Change{Op: members.OpAddress, Node: b.ID(), Address: leader.RaftAddress()}, "", "change its address first")
		a.checkChange(members.Change{Op: members.OpAddress, Node: b.ID(), Address: b.RaftAddress()}, "nothing to do", "")

		b.stop()
		h.waitFor(20*time.Second, "the stopped node counts as dead", func() bool { return leader.Peers.Quorum().Reachable == 2 })
		leader.checkChange(members.Change{Op: members.OpAddress, Node: b.ID(), Address: ip(9) + ":9094"}, " to "+ip(9), "")
		leader.checkChange(members.Change{Op: members.OpRemove, Node: a.ID()}, "", "which is not a quorum; bring back or remove node am")
		leader.checkChange(members.Change{Op: members.OpDemote, Node: a.ID()}, "", "which is not a quorum")
		leader.checkChange(members.Change{Op: members.OpRemove, Node: b.ID()}, "removed node am", "")
		leader.checkChange(members.Change{Op: members.OpRemove, Node: b.ID()}, "nothing to do", "")
		leader.checkChange(members.Change{Op: members.OpRemove, Node: a.ID()}, "removed", "")
		leader.checkChange(members.Change{Op: members.OpRemove, Node: leader.ID()}, "", "is the only voter")
		leader.putSilence("alone")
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

// The autopilot removes a dead member only if that is enabled, enough voters remain, and the delay
// has passed.
func TestAutopilotCleanup(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		nodes = append(nodes, h.start(4, withPeers(1, 2, 3)))
		h.waitFor(10*time.Second, "four voters", func() bool { return nodes[0].Peers.Quorum().Voters == 4 })
		if a := nodes[0].Members.Autopilot(); a.Cleanup || a.DeadAfterSeconds != 24*3600 || a.MinQuorum != 3 {
			h.Errorf("default settings = %+v, want no cleanup, 24 hours and three voters", a)
		}
		ctx, actor := context.Background(), model.Actor{Name: "local"}
		for _, bad := range []model.Autopilot{{Cleanup: true, MinQuorum: 3, DeadAfterSeconds: 10}, {MinQuorum: 0, DeadAfterSeconds: 3600}} {
			if err := nodes[0].Members.SetAutopilot(ctx, actor, bad); !errors.Is(err, members.ErrAutopilot) {
				h.Errorf("SetAutopilot(%+v) = %v, want ErrAutopilot", bad, err)
			}
		}
		dead := except(nodes, leaderOf(nodes...))
		rest := except(nodes, dead[0])
		dead[0].stop()
		time.Sleep(time.Minute)
		if leaderOf(rest...).Peers.Quorum().Voters != 4 {
			h.Fatal("a dead member was removed although cleanup is disabled")
		}
		if err := rest[0].Members.SetAutopilot(ctx, actor, model.Autopilot{Cleanup: true, DeadAfterSeconds: 600, MinQuorum: 4}); err != nil {
			h.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		if leaderOf(rest...).Peers.Quorum().Voters != 4 {
			h.Fatal("a dead member was removed although too few voters remain")
		}
		if err := rest[0].Members.SetAutopilot(ctx, actor, model.Autopilot{Cleanup: true, DeadAfterSeconds: 600, MinQuorum: 3}); err != nil {
			h.Fatal(err)
		}
		h.waitFor(time.Minute, "the dead member is removed", func() bool { return leaderOf(rest...).Peers.Quorum().Voters == 3 })
		stopAll(rest...)
	})
}

// A node that is demoted while the leader checks whether it has caught up is not promoted.
func TestDemotionOvertakesPromotion(t *testing.T) {
	for delay := time.Duration(0); delay < 2*time.Second; delay += 250 * time.Millisecond {
		inBubble(t, func(h *harness) {
			a := h.start(1)
			<-a.Ready()
			h.net.Delay(ip(1), ip(2), 150*time.Millisecond)
			b := h.start(2, withPeers(1))
			defer stopAll(b, a)
			h.waitFor(20*time.Second, "the node joins", b.Raft.IsMember)
			time.Sleep(delay)
			a.checkChange(members.Change{Op: members.OpDemote, Node: b.ID()}, "is now a non-voter", "")
			time.Sleep(2 * time.Second)
			if isVoter(a, b.ID()) {
				h.Errorf("a node that was demoted %v after it joined is a voter, want a non-voter", delay)
			}
		})
	}
}

// A leader adds a node and loses its quorum before that entry is committed. Only the new node's own
// log lists it as a member, so it must ask the next leader to add it again (I20).
func TestLostJoinIsRepeated(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		rest := except(nodes, leader)
		h.net.Split([]string{ip(leader.num), ip(4)}, []string{ip(rest[0].num), ip(rest[1].num)})
		d := h.start(4, withPeers(leader.num))
		defer stopAll(append(nodes, d)...)
		h.waitFor(5*time.Second, "the new node has the entry that adds it", d.Raft.IsMember)
		h.waitFor(10*time.Second, "another leader", func() bool { return rest[0].Raft.IsLeader() || rest[1].Raft.IsLeader() })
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
		nodes := h.startThreeNodes()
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

func TestRemoveAndAddPeer(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		removed, follower := except(nodes, leader)[0], except(nodes, leader)[1]
		ctx := context.Background()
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
		if err := follower.Members.AddPeer(ctx, removed.ID(), removed.RaftAddress()); err != nil {
			h.Fatal(err)
		}
		h.waitFor(10*time.Second, "three voters", func() bool { return leader.Peers.Quorum().Voters == 3 && removed.Peers.Quorum().Held })
		removed.putSilence("x")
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
		<-b.Ready()
		if _, err := a.Members.ChangeMember(h.Context(), members.Change{Op: members.OpDemote, Node: b.ID()}); err != nil {
			h.Fatal(err)
		}
		b.putSilence("x")
		time.Sleep(20 * time.Second)
		if q := a.Peers.Quorum(); q.Voters != 1 {
			h.Errorf("%d voters, want 1", q.Voters)
		}
		stopAll(b, a)
	})
}
