package cluster_test

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/incarnation"
	"tocsin/fsm/model"
)

// partOff parts a machine from the others, all of them running.
func (r *rig) partOff(i int) {
	for o := 1; o <= 3; o++ {
		if o != i {
			r.net.Split([]string{ip(i)}, []string{ip(o)})
		}
	}
}

// sees are the relations that a node reports for the nodes of a split cluster, by their IDs.
func (n *node) sees() map[model.NodeID]model.Relation {
	out := make(map[model.NodeID]model.Relation)
	for _, v := range n.Status().Cluster.SplitClusterNodes {
		out[v.ID] = v.Relation
	}
	return out
}

// TestTheOlderGenerationStepsBack: nodes that were counted as lost come back with their old
// folders, and are a majority of the old members. As soon as they hear of the
// recovered cluster they take no part in Raft any more, and let that one tell; it is
// not disturbed. They join it as new nodes.
func TestTheOlderGenerationStepsBack(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		nodes[0].put("before")
		r.sameState(nodes...)
		for _, n := range nodes {
			n.kill()
		}
		did, err := r.folder(2).MakeOnlyVoter()
		if err != nil {
			r.Fatal(err)
		}
		r.net.Heal()
		r.partOff(2)
		a, c := r.start(1, peers(2, 3)), r.start(3, peers(1, 2))
		b := r.start(2)
		<-b.Ready()
		b.put("in the newer generation")
		r.until(10*time.Second, "a majority of the old members leads", func() bool { return leaderOf(a, c) != nil && a.Peers.Quorum().Held && c.Peers.Quorum().Held })
		term := b.Status().Node.Term
		r.net.Heal()
		for _, n := range []*node{a, c} {
			r.until(time.Minute, "it steps back", func() bool { return n.Status().Node.State == model.StateLeftBehind })
			<-n.Ready()
		}
		time.Sleep(30 * time.Second)
		for _, n := range []*node{a, c} {
			q := n.Peers.Quorum()
			if q.Held || !q.Elsewhere || q.Voters != 3 || n.sees()[b.ID()] != model.IncarnationNewer {
				r.Errorf("node %d: %+v, %v; want no quorum but one elsewhere, of a newer generation", n.i, q, n.sees())
			}
			if got := strings.Count(r.log(n.i), "Cluster was recovered without this node"); got != 1 {
				r.Errorf("node %d says %d times that it has stepped back, want once", n.i, got)
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			if _, err := n.Raft.Propose(ctx, silence("x")); !errors.Is(err, consensus.ErrNoQuorum) || !strings.Contains(err.Error(), "recovered without") {
				r.Errorf("node %d answers a write with: %v", n.i, err)
			}
			cancel()
			if got := b.sees()[n.ID()]; got != model.IncarnationOlder {
				r.Errorf("the recovered node sees node %d as %q", n.i, got)
			}
		}
		s := b.Status()
		began := s.Cluster.Incarnation
		if s.Node.State != model.StateLeader || s.Node.Term != term || began == nil || began.Number != 2 || began.By != "am2" || !strings.HasPrefix(did.Incarnation, "2 (") {
			r.Errorf("the recovered node is %s in term %d (it was %d), in generation %+v; the recovery said %s", s.Node.State, s.Node.Term, term, began, did.Incarnation)
		}
		if !strings.Contains(r.log(2), "from an older incarnation") || b.has("x") {
			r.Error("the recovered node does not name the older ones, or has what they were told")
		}
		a.stop()
		if _, err := r.folder(1).Rejoin(); err != nil {
			r.Fatal(err)
		}
		a = r.start(1, peers(2, 3))
		<-a.Ready()
		a.put("again")
		r.until(time.Minute, "it is one of the recovered cluster", func() bool {
			g := a.Status().Cluster.Incarnation
			return votes(b, a.ID()) && g != nil && *g == *began
		})
		r.until(5*time.Second, "the one that is still left behind sees it as newer", func() bool { return c.sees()[a.ID()] == model.IncarnationNewer })
		// Only when it hears none of the newer generation is there nobody else to tell.
		a.kill()
		b.kill()
		r.until(time.Minute, "it hears nobody", func() bool { return !c.Peers.Quorum().Elsewhere })
		if q := c.Peers.Quorum(); q.Held || c.Status().Node.State != model.StateLeftBehind {
			r.Errorf("left behind and alone: %+v, %s", q, c.Status().Node.State)
		}
		// Restarted, it goes on with what it has, as one of three old members.
		c.stop()
		c = r.start(3, peers(1, 2))
		<-c.Ready()
		if s := c.Status(); s.Node.State != model.StateCandidate || s.Cluster.Quorum.Voters != 3 || !c.has("before") {
			r.Errorf("after the newer generation is gone: %s, %+v", s.Node.State, s.Cluster.Quorum)
		}
		stopAll(c)
	})
}

// TestTwoSurvivorsThatLead: where two survivors were both made the only voter, neither
// may win by chance. They refuse each other and say so as long as they see each other.
func TestTwoSurvivorsThatLead(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		r.sameState(nodes...)
		for _, n := range nodes {
			n.kill()
		}
		for i := range 2 {
			if _, err := r.folder(i + 1).MakeOnlyVoter(); err != nil {
				r.Fatal(err)
			}
		}
		r.net.Heal()
		a := r.start(1)
		<-a.Ready()
		b := r.start(2, peers(1))
		<-b.Ready()
		time.Sleep(time.Minute)
		both := []*node{a, b}
		for i, n := range both {
			other := both[1-i]
			if got := strings.Count(r.log(i+1), "Two separate clusters"); got != 1 {
				r.Errorf("node %d says %d times in the first minute that there are two clusters, want once", i+1, got)
			}
			if n.Status().Node.State != model.StateLeader || n.sees()[other.ID()] != model.IncarnationUnrelated {
				r.Errorf("node %d is %s and sees %v", i+1, n.Status().Node.State, n.sees())
			}
			for _, p := range n.Status().Peers {
				if p.ID == other.ID() && (!p.Alive || !p.Contact.IsZero()) {
					r.Errorf("node %d: the other is alive: %v, and answered %v; want it in sight of gossip, and no answer", i+1, p.Alive, p.Contact)
				}
			}
		}
		// The choice is made by joining one of them anew.
		b.stop()
		if _, err := r.folder(2).Rejoin(); err != nil {
			r.Fatal(err)
		}
		b = r.start(2, peers(1))
		<-b.Ready()
		r.sameState(a, b)
		stopAll(b, a)
	})
}

// TestAWaitingNodeIsNoSecondCluster: a node that joins anew is none.
func TestAWaitingNodeIsNoSecondCluster(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		nodes[2].stop()
		if _, err := r.folder(3).Rejoin(); err != nil {
			r.Fatal(err)
		}
		c := r.start(3, peers(1))
		<-c.Ready()
		time.Sleep(2 * time.Minute)
		for i := 1; i <= 3; i++ {
			if strings.Contains(r.log(i), "Two separate clusters") {
				r.Errorf("node %d says that there are two clusters", i)
			}
		}
		for _, n := range []*node{c, nodes[1], nodes[0]} {
			if s := n.Status(); s.Cluster.Incarnation != nil || len(s.Cluster.SplitClusterNodes) > 0 {
				r.Errorf("node %d is on %v and sees %v", n.i, s.Cluster.Incarnation, s.Cluster.SplitClusterNodes)
			}
		}
		stopAll(c, nodes[1], nodes[0])
	})
}

// sayHello opens a connection as a node of a generation would, of the first one without on,
// and returns the answer.
func (r *rig) sayHello(to int, protocol string, id model.NodeID, of model.ClusterID, on ...incarnation.Incarnation) (answer struct {
	Refused    bool
	Why        string
	Generation string `json:"line"`
},
) {
	r.Helper()
	c, err := r.net.Host(ip(9)).Dial(context.Background(), ip(to)+":9094")
	if err != nil {
		r.Fatal(err)
	}
	defer c.Close()
	said := map[string]any{"node": id, "cluster": of, "name": "old"}
	for _, l := range on {
		said["line"] = hex.EncodeToString([]byte(l.Encode()))
	}
	body, err := json.Marshal(said)
	if err != nil {
		r.Fatal(err)
	}
	head := append([]byte("tcs\x00"), byte(len(protocol)))
	head = append(head, protocol...)
	if _, err := c.Write(append(binary.BigEndian.AppendUint16(head, uint16(len(body))), body...)); err != nil {
		r.Fatal(err)
	}
	var n [2]byte
	if _, err := io.ReadFull(c, n[:]); err != nil {
		r.Fatal(err)
	}
	b := make([]byte, binary.BigEndian.Uint16(n[:]))
	if _, err := io.ReadFull(c, b); err != nil {
		r.Fatal(err)
	}
	if err := json.Unmarshal(b, &answer); err != nil {
		r.Fatal(err)
	}
	return answer
}

// takeAlerts accepts what is opened for the exchange of alerts, until it is called.
func (n *node) takeAlerts() (stop func()) {
	l, done := n.ExchangeListener(), make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_ = c.Close()
		}
	}()
	return func() { _ = l.Close(); <-done }
}

// TestNodesWithoutGenerations: one that was a member of the generation before is refused all
// the same, except for its alerts; any other is welcome, and where no generation was ever
// begun anew nothing is said of generations.
func TestNodesWithoutGenerations(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		r.sameState(nodes...)
		id, old := nodes[0].Status().Cluster.ID, nodes[2].ID()
		stop := nodes[0].takeAlerts()
		for _, protocol := range []string{"tocsin-rpc/1", "tocsin-raft/1", "tocsin-exchange/1"} {
			if got := r.sayHello(1, protocol, old, id); got.Refused || got.Generation != "" {
				r.Errorf("%s, in the first generation: %+v", protocol, got)
			}
		}
		stop()
		for _, n := range nodes {
			n.kill()
		}
		if _, err := r.folder(1).MakeOnlyVoter(); err != nil {
			r.Fatal(err)
		}
		r.net.Heal()
		a := r.start(1)
		<-a.Ready()
		stop = a.takeAlerts()
		for _, protocol := range []string{"tocsin-rpc/1", "tocsin-raft/1", "tocsin-exchange/1"} {
			got, alerts := r.sayHello(1, protocol, old, id), protocol == "tocsin-exchange/1"
			if got.Refused == alerts || got.Generation == "" || !alerts && !strings.Contains(got.Why, "generation 2") {
				r.Errorf("%s, of a member that was left behind: %+v", protocol, got)
			}
			if got := r.sayHello(1, protocol, "0123456789abcdef", id); got.Refused {
				r.Errorf("%s, of a newcomer: %+v", protocol, got)
			}
		}
		if got := a.Status().Cluster.SplitClusterNodes; len(got) != 1 || got[0].ID != old || got[0].Relation != model.IncarnationOlder {
			r.Errorf("it sees %+v", got)
		}
		stop()
		stopAll(a)
	})
}

// TestFoundedBesideTheLivingCluster: a cluster that was founded from a backup beside
// the one that lives never has that one step back, which has what the backup lacks.
func TestFoundedBesideTheLivingCluster(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		r.sameState(nodes...)
		held, err := nodes[0].machine.Snapshot()
		if err != nil {
			r.Fatal(err)
		}
		in, out := io.Pipe()
		go func() {
			_, err := held.WriteTo(out)
			_ = out.CloseWithError(err)
		}()
		if _, err := r.folder(4).Bootstrap(in); err != nil {
			r.Fatal(err)
		}
		held.Release()
		d := r.start(4, peers(1))
		<-d.Ready()
		time.Sleep(time.Minute)
		for _, n := range append(slices.Clone(nodes), d) {
			if !n.Peers.Quorum().Held || n.Status().Node.State == model.StateLeftBehind {
				r.Errorf("node %d is %s", n.i, n.Status().Node.State)
			}
			if got := strings.Count(r.log(n.i), "Two separate clusters"); got < 1 || got > 3 {
				r.Errorf("node %d says %d times that there are two clusters", n.i, got)
			}
		}
		nodes[0].put("still")
		// Without a quorum of its own it lets the one tell that has one.
		stopAll(nodes[1:]...)
		r.until(time.Minute, "the last of the living cluster lets the other tell", func() bool { q := nodes[0].Peers.Quorum(); return !q.Held && q.Elsewhere })
		stopAll(nodes[0], d)
	})
}
