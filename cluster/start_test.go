package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

func TestLoneNodeIsReadyWithinASecond(t *testing.T) {
	inBubble(t, func(h *harness) {
		startedAt := time.Now()
		n := h.start(1)
		<-n.Ready()
		if took := time.Since(startedAt); took > time.Second {
			h.Errorf("ready after %v, want within a second", took)
		}
		n.putSilence("s1")
		s := n.Status()
		if s.Node.State != model.StateLeader || s.Cluster.ID == "" || !s.Cluster.Quorum.Held || s.Cluster.Quorum.Voters != 1 || s.Cluster.Quorum.Reachable != 1 {
			h.Errorf("Status() = %+v, want the leader of a single-node cluster", s)
		}
		if rank, total := n.Peers.Rank(key("x")); rank != 0 || total != 1 {
			h.Errorf("rank %d of %d, want 0 of 1", rank, total)
		}
		n.stop()
	})
}

func TestClusteringDisabled(t *testing.T) {
	inBubble(t, func(h *harness) {
		n := h.start(1, func(o *cluster.Options) {
			_ = o.Transports.Packets.Close()
			o.GossipBind, o.Transports.Packets = "", nil
		})
		<-n.Ready()
		n.putSilence("s1")
		if record, _ := n.machine.View().Node(n.ID()); record.Gossip != "" || peerOf(n, n.ID()).Gossip != "" {
			h.Errorf("the node has the record %+v and is listed as %+v, want no gossip address", record, peerOf(n, n.ID()))
		}
		if got := len(n.Peers.ListPeers()); got != 1 {
			h.Errorf("%d peers, want this node only", got)
		}
		n.stop()
	})
}

func TestJoinWithinTwoSeconds(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		a.putSilence("before")
		startedAt := time.Now()
		b := h.start(2, withPeers(1))
		<-b.Ready()
		h.waitFor(2*time.Second, "the node is a voter", func() bool { return isVoter(b, b.ID()) })
		if took := time.Since(startedAt); took > 2*time.Second {
			h.Errorf("joining took %v, want within 2 s", took)
		} else {
			h.Logf("joined and voting after %v", took)
		}
		if !b.hasSilence("before") {
			h.Error("the joined node lacks a write from before it joined")
		}
		b.putSilence("after") // forwarded
		c := h.start(3, withPeers(1, 2))
		<-c.Ready()
		h.waitFor(2*time.Second, "the node is a voter", func() bool { return isVoter(a, c.ID()) })
		h.assertSameState(a, b, c)
		for _, n := range []*node{a, b, c} {
			if s := n.Status(); s.Cluster.ID != a.Status().Cluster.ID || len(s.Peers) != 3 || s.Cluster.Quorum.Voters != 3 {
				h.Errorf("node %d has the status %+v, want three voters in the same cluster", n.num, s)
			}
		}
		stopAll(c, b, a)
	})
}

// The other cluster is identified although the two have different keys.
func TestOtherClusterIsRefused(t *testing.T) {
	inBubble(t, func(h *harness) {
		red := h.start(1)
		blue := h.start(2)
		<-red.Ready()
		<-blue.Ready()
		blue.stop()
		blue = h.start(2, withPeers(1)) // a member of blue that lists red as a peer
		<-blue.Ready()
		h.waitFor(5*time.Second, "blue identifies its peer", func() bool { return len(blue.Status().OtherClusterNodes) > 0 })
		time.Sleep(time.Minute)
		if a, b := red.Status(), blue.Status(); a.Cluster.ID == b.Cluster.ID || a.Cluster.Quorum.Voters != 1 || b.Cluster.Quorum.Voters != 1 {
			h.Errorf("statuses = %+v and %+v, want two separate single-node clusters", a, b)
		}
		if logged := linesContaining(h.log(1), `msg="Refused `, ip(2)); len(logged) != 1 {
			h.Errorf("red logged %d refusals, want one:\n%s", len(logged), h.log(1))
		}
		// Blue logs the refusal too, and keeps showing it in its status.
		if logged := linesContaining(h.log(2), "Refused node of another cluster", "whose configuration you give up", string(red.clusterID())); len(logged) != 1 {
			h.Errorf("blue logged %d refusals, want one, with advice:\n%s", len(logged), h.log(2))
		}
		others := blue.Status().OtherClusterNodes
		if len(others) != 1 || !others[0].Peer || others[0].ID != red.ID() || others[0].Cluster != red.Status().Cluster.ID || others[0].Address != ip(1)+":9094" {
			h.Errorf("blue: OtherClusterNodes = %+v, want only red, marked as a configured peer", others)
		}
		stopAll(red, blue)
	})
}

func TestStateFileOfAnotherClusterIsRefused(t *testing.T) {
	inBubble(t, func(h *harness) {
		a, b := h.start(1), h.start(2)
		<-a.Ready()
		<-b.Ready()
		time.Sleep(time.Second)
		stopAll(a, b)
		data, err := os.ReadFile(filepath.Join(h.dir(2), "state.db"))
		if err != nil {
			h.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(h.dir(1), "state.db"), data, 0o600); err != nil {
			h.Fatal(err)
		}
		if _, err := h.open(1); !errors.Is(err, transport.ErrOtherCluster) {
			h.Errorf("open: %v, want transport.ErrOtherCluster", err)
		}
	})
}

func TestRestartKeepsIdentityAndState(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leaderOf(nodes...).putSilence("kept")
		h.assertSameState(nodes...)
		var ids []model.NodeID
		id := nodes[0].Status().Cluster.ID
		for _, n := range nodes {
			ids = append(ids, n.ID())
		}
		stopAll(nodes...)
		time.Sleep(time.Minute)
		for i := range nodes {
			nodes[i] = h.start(i+1, withPeers(1, 2, 3), withExpect(3))
		}
		h.waitFor(10*time.Second, "the nodes are ready", func() bool {
			return nodes[0].isReady() && nodes[1].isReady() && nodes[2].isReady()
		})
		for i, n := range nodes {
			if n.ID() != ids[i] || n.Status().Cluster.ID != id || !n.hasSilence("kept") {
				h.Errorf("node %d restarted as %s of cluster %s, has the silence: %v; want the same IDs and the silence", n.num, n.ID(), n.Status().Cluster.ID, n.hasSilence("kept"))
			}
			n.putSilence("again" + string(n.ID()))
		}
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}
