package cluster_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	"tocsin/cluster/members"
	"tocsin/fsm/model"
)

// The new nodes are promoted before the first node stops, and continue without it.
func TestFirstNodeStopsRightAfterTheOthersJoined(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		b, c := h.start(2, withPeers(1)), h.start(3, withPeers(1))
		<-b.Ready()
		<-c.Ready()
		if isVoter(a, b.ID()) && isVoter(a, c.ID()) {
			t.Fatal("the nodes are already voters, so the test proves nothing")
		}
		a.stop()
		h.waitFor(5*time.Second, "the other nodes elect a leader", func() bool { return leaderOf(b, c) != nil && b.Peers.Quorum().Held && c.Peers.Quorum().Held })
		b.putSilence("without the first node")
		if strings.Contains(h.log(1), "Remaining nodes have no quorum") {
			t.Errorf("the first node warns that it leaves no quorum:\n%s", h.log(1))
		}
		last := except([]*node{b, c}, leaderOf(b, c))[0]
		leader := leaderOf(b, c)
		leader.stop()
		if !strings.Contains(h.log(leader.num), "Remaining nodes have no quorum") {
			t.Error("the second node to stop did not warn that the last node has no quorum")
		}
		time.Sleep(10 * time.Second) // so that the last node notices that the leader is gone
		last.stop()
		if strings.Contains(h.log(last.num), "Remaining nodes have no quorum") {
			t.Error("the last node warns about remaining nodes")
		}
		if want := "(" + string(b.ID()) + ")"; !strings.Contains(h.log(1), b.Name()+" "+want) {
			t.Errorf("the log does not show a node's name and ID:\n%s", h.log(1))
		}
	})
}

// The node that was asked to transfer leadership knows the new leader when it responds. The target
// may be given by name.
func TestTransferWaitsForTheNewLeader(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		time.Sleep(2 * time.Second)
		for i := range 6 {
			oldLeader := leaderOf(nodes...)
			requester := nodes[i%3]
			target := model.NodeID("")
			if i%2 == 1 {
				id, err := requester.Members.FindPeer(except(nodes, oldLeader)[0].Name())
				if err != nil {
					t.Fatal(err)
				}
				target = id
			}
			if err := requester.Members.TransferLeadership(context.Background(), target); err != nil {
				t.Fatalf("transfer to %q: %v", target, err)
			}
			s := requester.Status()
			if l := s.Cluster.Leader; l == nil || l.ID == oldLeader.ID() || target != "" && l.ID != target || !s.Cluster.Quorum.Held {
				t.Errorf("after a transfer from %s to %q, the leader is %s according to node %d; want the new leader, with a quorum", oldLeader.ID(), target, s.Cluster.LeaderName(), requester.num)
			}
			time.Sleep(3 * time.Second)
		}
		if _, err := nodes[0].Members.FindPeer("nobody"); !errors.Is(err, consensus.ErrUnknownPeer) {
			t.Errorf("FindPeer() of an unknown name = %v, want ErrUnknownPeer", err)
		}
	})
}

// A transfer to an unreachable node is refused before Raft starts it, because such a transfer can
// get stuck.
func TestTransferToAnUnreachableNode(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withDebugLog(h))
		defer stopAll(nodes...)
		time.Sleep(2 * time.Second)
		const transferLogLine = "starting leadership transfer"
		leader := leaderOf(nodes...)
		rest := except(nodes, leader)
		h.net.Split([]string{ip(rest[0].num)}, []string{ip(leader.num), ip(rest[1].num)})
		if err := leader.Members.TransferLeadership(context.Background(), rest[0].ID()); err == nil {
			t.Fatal("the transfer to an unreachable node succeeded, want an error")
		}
		if strings.Contains(h.log(leader.num), transferLogLine) {
			t.Error("Raft started a transfer to an unreachable node")
		}
		if err := leader.Members.TransferLeadership(context.Background(), rest[1].ID()); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(h.log(leader.num), transferLogLine) {
			t.Errorf("Raft does not log %q when it starts a transfer", transferLogLine)
		}
	})
}

// withDebugLog enables debug logging.
func withDebugLog(h *harness) option {
	return func(o *cluster.Options) {
		host, _, _ := strings.Cut(o.GossipBind, ":")
		i := int(host[len(host)-1] - '0')
		o.Logger = slog.New(slog.NewTextHandler(&logWriter{h, i}, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
}

// Two nodes with the same name can be addressed only by ID.
func TestTwoNodesWithTheSameName(t *testing.T) {
	inBubble(t, func(h *harness) {
		withSameName := func(o *cluster.Options) { o.Name = "twin" }
		nodes := h.startThreeNodes(withSameName)
		defer stopAll(nodes...)
		time.Sleep(2 * time.Second)
		if _, err := nodes[0].Members.FindPeer("twin"); !errors.Is(err, members.ErrAmbiguous) {
			t.Errorf("FindPeer() by name = %v, want ErrAmbiguous", err)
		}
		if id, err := nodes[0].Members.FindPeer(string(nodes[1].ID())); err != nil || id != nodes[1].ID() {
			t.Errorf("FindPeer() by ID = %s, %v; want that ID", id, err)
		}
	})
}

// A failed transfer must not keep the leader from accepting writes, because the leader has a quorum
// without the target.
func TestTransferToANodeWhoseDiskHangs(t *testing.T) {
	t.Parallel()
	for range 8 { // repeated, because Raft picks the target at random
		inBubble(t, func(h *harness) {
			nodes, disks := h.startThreeWithDisks()
			time.Sleep(2 * time.Second)
			leader := leaderOf(nodes...)
			target, other := except(nodes, leader)[0], except(nodes, leader)[1]
			hang := make(chan struct{})
			disks[target].set(func() { disks[target].hangWrite = hang })
			defer stopAll(nodes...)
			defer close(hang)
			leader.putSilence("stuck on one node")
			time.Sleep(100 * time.Millisecond)
			leader.putSilence("waits behind it")
			if err := leader.Members.TransferLeadership(context.Background(), target.ID()); !errors.Is(err, consensus.ErrRefused) {
				h.Fatalf("transfer to a node with a hanging disk: %v, want a refusal", err)
			}
			startedAt := time.Now()
			ctx, cancel := context.WithTimeout(h.Context(), 5*time.Minute)
			defer cancel()
			if _, err := other.Raft.Propose(ctx, silenceCommand("afterwards")); err != nil || time.Since(startedAt) > 2*time.Second {
				h.Errorf("a write took %v and returned %v (quorum %v), want success within 2s", time.Since(startedAt), err, other.Peers.Quorum().Held)
			}
		})
	}
}

func TestTransferLeadership(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		oldLeader := leaderOf(nodes...)
		next := except(nodes, oldLeader)[0]
		if err := except(nodes, oldLeader)[1].Members.TransferLeadership(context.Background(), next.ID()); err != nil {
			h.Fatal(err)
		}
		h.waitFor(2*time.Second, "the chosen node leads", func() bool { return leaderOf(nodes...) == next })
		if err := next.Members.TransferLeadership(context.Background(), "nobody"); !errors.Is(err, consensus.ErrUnknownPeer) {
			h.Errorf("got %v, want consensus.ErrUnknownPeer", err)
		}
		oldLeader.putSilence("x")
		stopAll(nodes...)
	})
}

// The target of a transfer stops responding after it has shown that it has all entries. Raft
// rejects writes until its request times out after ten seconds (hashicorp/raft issue 696).
func TestStuckTransferDoesNotBlockWrites(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		time.Sleep(5 * time.Second)
		leader := leaderOf(nodes...)
		target, other := except(nodes, leader)[0], except(nodes, leader)[1]
		// The delay only orders the steps of the transfer. With a realistic one, heartbeats and
		// replication may occupy all of Raft's connections. The transfer then has to dial, and fails
		// at the dial timeout without getting stuck.
		const delay = 2 * time.Nanosecond
		h.net.Delay(ip(leader.num), ip(target.num), delay)
		time.Sleep(5 * time.Second)

		start := time.Now()
		time.AfterFunc(5*delay/2, func() { h.net.Split([]string{ip(leader.num)}, []string{ip(target.num)}) })
		ctx, cancel := context.WithTimeout(h.Context(), 2*time.Second)
		defer cancel()
		if err := leader.Members.TransferLeadership(ctx, target.ID()); err == nil {
			h.Fatal("the transfer to a partitioned node succeeded, want an error")
		}
		ctx, cancel = context.WithTimeout(h.Context(), time.Minute)
		defer cancel()
		if _, err := other.Raft.Propose(ctx, silenceCommand("afterwards")); err != nil || time.Since(start) > 9*time.Second {
			h.Errorf("a write returned after %v with %v, want success within 9s", time.Since(start), err)
		}
		if !strings.Contains(h.log(leader.num), "Leadership transfer is stuck") {
			h.Error("the log does not report a stuck transfer")
		}
	})
}
