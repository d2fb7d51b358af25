package cluster_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

func TestLoneNodeIsReadyWithinASecond(t *testing.T) {
	bubble(t, func(r *rig) {
		begin := time.Now()
		n := r.start(1)
		<-n.Ready()
		if took := time.Since(begin); took > time.Second {
			r.Errorf("ready after %v, want within a second", took)
		}
		n.put("s1")
		s := n.Status()
		if s.Node.State != model.StateLeader || s.Cluster.ID == "" || !s.Cluster.Quorum.Held || s.Cluster.Quorum.Voters != 1 || s.Cluster.Quorum.Reachable != 1 {
			r.Errorf("status %+v", s)
		}
		if rank, of := n.Peers.Rank(key("x")); rank != 0 || of != 1 {
			r.Errorf("rank %d of %d, want 0 of 1", rank, of)
		}
		n.stop()
	})
}

func TestClusteringOff(t *testing.T) {
	bubble(t, func(r *rig) {
		n := r.start(1, func(o *cluster.Options) {
			_ = o.Transports.Packets.Close()
			o.GossipBind, o.Transports.Packets = "", nil
		})
		<-n.Ready()
		n.put("s1")
		if n.Peers.GossipAddress() != "" {
			r.Errorf("gossip at %s, want none", n.Peers.GossipAddress())
		}
		if got := len(n.Peers.ListPeers()); got != 1 {
			r.Errorf("%d peers, want this node only", got)
		}
		n.stop()
	})
}

func TestJoinWithinTwoSeconds(t *testing.T) {
	bubble(t, func(r *rig) {
		a := r.start(1)
		<-a.Ready()
		a.put("before")
		begin := time.Now()
		b := r.start(2, peers(1))
		<-b.Ready()
		r.until(2*time.Second, "the vote", func() bool { return votes(b, b.ID()) })
		if took := time.Since(begin); took > 2*time.Second {
			r.Errorf("joining took %v, want within 2 s", took)
		} else {
			r.Logf("joined and voting after %v", took)
		}
		if !b.has("before") {
			r.Error("the joined node misses what was written before")
		}
		b.put("after") // forwarded
		c := r.start(3, peers(1, 2))
		<-c.Ready()
		r.until(2*time.Second, "the vote", func() bool { return votes(a, c.ID()) })
		r.sameState(a, b, c)
		for _, n := range []*node{a, b, c} {
			if s := n.Status(); s.Cluster.ID != a.Status().Cluster.ID || len(s.Peers) != 3 || s.Cluster.Quorum.Voters != 3 {
				r.Errorf("node %d sees %+v", n.i, s)
			}
		}
		stopAll(c, b, a)
	})
}

func votes(n *node, id model.NodeID) bool {
	for _, p := range n.Peers.ListPeers() {
		if p.ID == id {
			return p.Voter
		}
	}
	return false
}

func TestNodeWithPeersNeverFormsAClusterAlone(t *testing.T) {
	bubble(t, func(r *rig) {
		n := r.start(1, peers(1, 2))
		time.Sleep(2 * time.Minute)
		s := n.Status()
		if s.Node.State != model.StateWaiting || n.isReady() {
			r.Errorf("state %s, ready %v, want waiting", s.Node.State, n.isReady())
		}
		if !strings.Contains(s.Node.Waiting, "no response from 10.0.0.2") {
			r.Errorf("waiting for %q, which does not name the missing peer", s.Node.Waiting)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, err := n.Raft.Propose(ctx, silence("x"))
		var noQuorum *consensus.NoQuorumError
		if !errors.As(err, &noQuorum) || noQuorum.RetryAfter < time.Second || !noQuorum.NotMember {
			r.Errorf("propose: %+v, want a consensus.NoQuorumError of a node outside", err)
		}
		n.stop()
	})
}

func TestThreeEmptyNodesFormOneClusterOnce(t *testing.T) {
	bubble(t, func(r *rig) {
		begin := time.Now()
		nodes := r.trio()
		r.Logf("three empty nodes ready after %v", time.Since(begin))
		id := nodes[0].Status().Cluster.ID
		for _, n := range nodes {
			s := n.Status()
			if s.Cluster.ID != id || s.Cluster.Quorum.Voters != 3 || s.Cluster.Quorum.Reachable != 3 {
				r.Errorf("node %d: cluster %s, quorum %+v", n.i, s.Cluster.ID, s.Cluster.Quorum)
			}
			n.put("s" + string(n.ID()))
		}
		r.sameState(nodes...)
		// A fourth node with the same flags joins the existing cluster.
		d := r.start(4, peers(1, 2, 3), expect(3))
		<-d.Ready()
		if got := d.Status().Cluster.ID; got != id {
			r.Errorf("the fourth is in cluster %s, want %s", got, id)
		}
		stopAll(append(nodes, d)...)
	})
}

// The other nodes wait for a peer whose name does not resolve yet.
func TestAFounderWhoseNameResolvesLate(t *testing.T) {
	bubble(t, func(r *rig) {
		r.net.Name("one", ip(1))
		r.net.Name("two", ip(2))
		named := func(o *cluster.Options) { o.Peers = []string{"one:9094", "two:9094", "three:9094"} }
		nodes := []*node{r.start(1, named), r.start(2, named), r.start(3, named)}
		time.Sleep(3 * time.Second)
		r.net.Name("three", ip(3))
		r.until(3*time.Second, "a cluster", func() bool { return nodes[0].isReady() && nodes[1].isReady() && nodes[2].isReady() })
		stopAll(nodes...)
	})
}

func TestTwoOfThreeExpectedWait(t *testing.T) {
	bubble(t, func(r *rig) {
		a := r.start(1, peers(1, 2, 3), expect(3))
		b := r.start(2, peers(1, 2, 3), expect(3))
		time.Sleep(time.Minute)
		for _, n := range []*node{a, b} {
			if s := n.Status(); s.Node.State != model.StateWaiting || !strings.Contains(s.Node.Waiting, "2 of 3 nodes") {
				r.Errorf("node %d is %s and waits for %q", n.i, s.Node.State, s.Node.Waiting)
			}
		}
		c := r.start(3, peers(1, 2, 3), expect(3))
		r.until(10*time.Second, "ready", func() bool { return a.isReady() && b.isReady() && c.isReady() })
		if log := r.log(1) + r.log(2); strings.Contains(log, "Quorum lost") {
			r.Error("logged the loss of a quorum that never existed")
		}
		stopAll(a, b, c)
	})
}

func TestOtherClusterIsRefused(t *testing.T) {
	bubble(t, func(r *rig) {
		red := r.start(1)
		blue := r.start(2)
		<-red.Ready()
		<-blue.Ready()
		blue.stop()
		blue = r.start(2, peers(1)) // a member of blue that lists red as a peer
		<-blue.Ready()
		time.Sleep(time.Minute)
		if a, b := red.Status(), blue.Status(); a.Cluster.ID == b.Cluster.ID || a.Cluster.Quorum.Voters != 1 || b.Cluster.Quorum.Voters != 1 {
			r.Errorf("the clusters mixed: %+v, %+v", a, b)
		}
		if got := strings.Count(r.log(1), "Refused node"); got != 1 {
			r.Errorf("red logged %d refusals, want one:\n%s", got, r.log(1))
		}
		// Whether blue also dials red depends on the order in which its parts start.
		if got := strings.Count(strings.ToLower(r.log(1)), "msg=\"refused "); got > 2 {
			r.Errorf("red logged %d refusals, want one of gossip and at most one of a connection:\n%s", got, r.log(1))
		}
		// Blue logs the refusal too, and keeps showing it in its status.
		if got := strings.Count(r.log(2), "Refused node of another cluster"); got != 1 || !strings.Contains(r.log(2), "empty data directory") {
			r.Errorf("blue logged %d refusals, want one, with advice:\n%s", got, r.log(2))
		}
		met := blue.Status().OtherClusterNodes
		if len(met) != 1 || !met[0].Peer || met[0].ID != red.ID() || met[0].Cluster != red.Status().Cluster.ID || met[0].Address != ip(1)+":9094" {
			r.Errorf("blue's status of red: %+v", met)
		}
		if met := red.Status().OtherClusterNodes; len(met) != 1 || met[0].Peer || met[0].ID != blue.ID() {
			r.Errorf("red's status of blue: %+v", met)
		}
		// An operator cannot add a node of the other cluster either.
		err := red.Members.AddPeer(context.Background(), blue.ID(), blue.RaftAddress())
		time.Sleep(10 * time.Second)
		if s := blue.Status(); s.Cluster.Quorum.Voters != 1 {
			r.Errorf("blue got into red's log (%v): %+v", err, s)
		}
		stopAll(red, blue)
	})
}

// The other cluster is identified even if the two have different gossip keys.
func TestAnotherClusterIsNamed(t *testing.T) {
	bubble(t, func(r *rig) {
		red, blue := r.start(1, secure), r.start(2, secure)
		<-red.Ready()
		<-blue.Ready()
		blue.stop()
		blue = r.start(2, secure, peers(1))
		<-blue.Ready()
		time.Sleep(5 * time.Second)
		if said := linesOf(r.log(2), "Refused node of another cluster", "empty data directory", string(red.Status().Cluster.ID)); len(said) != 1 {
			r.Errorf("blue logged %d times that its peer belongs to another cluster, want once:\n%s", len(said), r.log(2))
		}
		if said := linesOf(r.log(1), "Refused connection", "another cluster", string(blue.ID())); len(said) != 1 {
			r.Errorf("red logged %d refusals, want one:\n%s", len(said), r.log(1))
		}
		met := blue.Status().OtherClusterNodes
		if len(met) != 1 || !met[0].Peer || met[0].ID != red.ID() || met[0].Cluster != red.Status().Cluster.ID {
			r.Errorf("blue's status of red: %+v", met)
		}
		stopAll(red, blue)
	})
}

func TestStateFileOfAnotherClusterIsRefused(t *testing.T) {
	bubble(t, func(r *rig) {
		a, b := r.start(1), r.start(2)
		<-a.Ready()
		<-b.Ready()
		time.Sleep(time.Second)
		stopAll(a, b)
		data, err := os.ReadFile(filepath.Join(r.dir(2), "state.db"))
		if err != nil {
			r.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(r.dir(1), "state.db"), data, 0o600); err != nil {
			r.Fatal(err)
		}
		if _, err := r.open(1); !errors.Is(err, transport.ErrOtherCluster) {
			r.Errorf("open: %v, want transport.ErrOtherCluster", err)
		}
	})
}

func TestRestartKeepsIdentityAndState(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		leaderOf(nodes...).put("kept")
		r.sameState(nodes...)
		var ids []model.NodeID
		id := nodes[0].Status().Cluster.ID
		for _, n := range nodes {
			ids = append(ids, n.ID())
		}
		stopAll(nodes...)
		time.Sleep(time.Minute)
		for i := range nodes {
			nodes[i] = r.start(i+1, peers(1, 2, 3), expect(3))
		}
		r.until(10*time.Second, "ready", func() bool {
			return nodes[0].isReady() && nodes[1].isReady() && nodes[2].isReady()
		})
		for i, n := range nodes {
			if n.ID() != ids[i] || n.Status().Cluster.ID != id || !n.has("kept") {
				r.Errorf("node %d came back as %s of %s, silence %v", n.i, n.ID(), n.Status().Cluster.ID, n.has("kept"))
			}
			n.put("again" + string(n.ID()))
		}
		r.sameState(nodes...)
		stopAll(nodes...)
	})
}
