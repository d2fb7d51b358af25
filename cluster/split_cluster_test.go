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

// isolate partitions a running machine from all others.
func (h *harness) isolate(i int) {
	for o := 1; o <= 3; o++ {
		if o != i {
			h.net.Split([]string{ip(i)}, []string{ip(o)})
		}
	}
}

// splitRelations returns the relation that n reports for each node of a second cluster.
func (n *node) splitRelations() map[model.NodeID]model.Relation {
	out := make(map[model.NodeID]model.Relation)
	for _, v := range n.Status().Cluster.SplitClusterNodes {
		out[v.ID] = v.Relation
	}
	return out
}

// Nodes that were presumed lost return with their old data, and form a majority of the old members.
// As soon as they contact the recovered cluster they retire, and leave the notifications to that
// cluster without disturbing it. After a rejoin, they enter it as new nodes.
func TestOlderIncarnationRetires(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		nodes[0].putSilence("before")
		h.assertSameState(nodes...)
		for _, n := range nodes {
			n.kill()
		}
		result, err := h.dataDir(2).MakeOnlyVoter()
		if err != nil {
			h.Fatal(err)
		}
		h.net.Heal()
		h.isolate(2)
		a, c := h.start(1, withPeers(2, 3)), h.start(3, withPeers(1, 2))
		b := h.start(2)
		<-b.Ready()
		b.putSilence("in the newer incarnation")
		h.waitFor(10*time.Second, "a majority of the old members leads", func() bool { return leaderOf(a, c) != nil && a.Peers.Quorum().Held && c.Peers.Quorum().Held })
		term := b.Status().Node.Term
		h.net.Heal()
		for _, n := range []*node{a, c} {
			h.waitFor(time.Minute, "the node retires", func() bool { return n.Status().Node.State == model.StateLeftBehind })
			<-n.Ready()
		}
		time.Sleep(30 * time.Second)
		for _, n := range []*node{a, c} {
			q := n.Peers.Quorum()
			if q.Held || !q.Elsewhere || q.Voters != 3 || n.splitRelations()[b.ID()] != model.IncarnationNewer {
				h.Errorf("node %d: %+v, %v; want no quorum here, but one in a newer incarnation", n.num, q, n.splitRelations())
			}
			if got := strings.Count(h.log(n.num), "Cluster was recovered without this node"); got != 1 {
				h.Errorf("node %d logged its retirement %d times, want once", n.num, got)
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			if _, err := n.Raft.Propose(ctx, silenceCommand("x")); !errors.Is(err, consensus.ErrNoQuorum) || !strings.Contains(err.Error(), "recovered without") {
				h.Errorf("node %d: Propose() = %v, want ErrNoQuorum that mentions the recovery", n.num, err)
			}
			cancel()
			if got := b.splitRelations()[n.ID()]; got != model.IncarnationOlder {
				h.Errorf("the recovered node sees node %d as %q, want an older incarnation", n.num, got)
			}
		}
		s := b.Status()
		current := s.Cluster.Incarnation
		if s.Node.State != model.StateLeader || s.Node.Term != term || current == nil || current.Number != 2 || current.By != "am2" || !strings.HasPrefix(result.Incarnation, "2 (") {
			h.Errorf("the recovered node is %s in term %d (was %d), in incarnation %+v; the recovery reported %s; want an undisturbed leader in incarnation 2, begun by am2", s.Node.State, s.Node.Term, term, current, result.Incarnation)
		}
		if !strings.Contains(h.log(2), "from an older incarnation") || b.hasSilence("x") {
			h.Error("the recovered node does not log the older nodes, or has their write")
		}
		a.stop()
		if _, err := h.dataDir(1).Rejoin(); err != nil {
			h.Fatal(err)
		}
		a = h.start(1, withPeers(2, 3))
		<-a.Ready()
		a.putSilence("again")
		h.waitFor(time.Minute, "the node joins the recovered cluster", func() bool {
			g := a.Status().Cluster.Incarnation
			return isVoter(b, a.ID()) && g != nil && *g == *current
		})
		h.waitFor(5*time.Second, "the node that is still left behind sees the rejoined node as newer", func() bool { return c.splitRelations()[a.ID()] == model.IncarnationNewer })
		// The node sends notifications only once it reaches no node of the newer incarnation.
		a.kill()
		b.kill()
		h.waitFor(time.Minute, "the node reaches no node with a quorum", func() bool { return !c.Peers.Quorum().Elsewhere })
		if q := c.Peers.Quorum(); q.Held || c.Status().Node.State != model.StateLeftBehind {
			h.Errorf("quorum = %+v, state = %s; want the node still left behind, without a quorum", q, c.Status().Node.State)
		}
		// After a restart it continues with its own data, as one of three old members.
		c.stop()
		c = h.start(3, withPeers(1, 2))
		<-c.Ready()
		if s := c.Status(); s.Node.State != model.StateCandidate || s.Cluster.Quorum.Voters != 3 || !c.hasSilence("before") {
			h.Errorf("after the newer incarnation is gone: state = %s, quorum = %+v; want a candidate among three voters, with its old data", s.Node.State, s.Cluster.Quorum)
		}
		stopAll(c)
	})
}

// If two survivors were each made the only voter, chance must not decide which one retires. They
// refuse each other, and report the split for as long as they see each other.
func TestTwoSurvivorsThatLead(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		h.assertSameState(nodes...)
		for _, n := range nodes {
			n.kill()
		}
		for i := range 2 {
			if _, err := h.dataDir(i + 1).MakeOnlyVoter(); err != nil {
				h.Fatal(err)
			}
		}
		h.net.Heal()
		a := h.start(1)
		<-a.Ready()
		b := h.start(2, withPeers(1))
		<-b.Ready()
		time.Sleep(time.Minute)
		both := []*node{a, b}
		for i, n := range both {
			other := both[1-i]
			if got := strings.Count(h.log(i+1), "Two separate clusters"); got != 1 {
				h.Errorf("node %d logged the split %d times in the first minute, want once", i+1, got)
			}
			if n.Status().Node.State != model.StateLeader || n.splitRelations()[other.ID()] != model.IncarnationUnrelated {
				h.Errorf("node %d is %s and reports %v, want a leader that reports an unrelated incarnation", i+1, n.Status().Node.State, n.splitRelations())
			}
			for _, p := range n.Status().Peers {
				if p.ID == other.ID() && (!p.Alive || !p.Contact.IsZero()) {
					h.Errorf("node %d: the other node is alive: %v, last contact %v; want it alive in gossip, without contact", i+1, p.Alive, p.Contact)
				}
			}
		}
		// The operator chooses by rejoining one of them.
		b.stop()
		if _, err := h.dataDir(2).Rejoin(); err != nil {
			h.Fatal(err)
		}
		b = h.start(2, withPeers(1))
		<-b.Ready()
		h.assertSameState(a, b)
		stopAll(b, a)
	})
}

// A node that is rejoining is not reported as a second cluster.
func TestRejoiningNodeIsNotASecondCluster(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		nodes[2].stop()
		if _, err := h.dataDir(3).Rejoin(); err != nil {
			h.Fatal(err)
		}
		c := h.start(3, withPeers(1))
		<-c.Ready()
		time.Sleep(2 * time.Minute)
		for i := 1; i <= 3; i++ {
			if strings.Contains(h.log(i), "Two separate clusters") {
				h.Errorf("node %d logged a split cluster", i)
			}
		}
		for _, n := range []*node{c, nodes[1], nodes[0]} {
			if s := n.Status(); s.Cluster.Incarnation != nil || len(s.Cluster.SplitClusterNodes) > 0 {
				h.Errorf("node %d reports the incarnation %v and the split nodes %v, want neither", n.num, s.Cluster.Incarnation, s.Cluster.SplitClusterNodes)
			}
		}
		stopAll(c, nodes[1], nodes[0])
	})
}

// sendHello connects to a machine as the node id, and returns the response. The hello names the
// given incarnation or, if none is given, the first incarnation.
func (h *harness) sendHello(machine int, protocol string, id model.NodeID, clusterID model.ClusterID, incarnations ...incarnation.Incarnation) (resp struct {
	Refused     bool
	Why         string
	Incarnation string `json:"line"`
},
) {
	h.Helper()
	c, err := h.net.Host(ip(9)).Dial(context.Background(), ip(machine)+":9094")
	if err != nil {
		h.Fatal(err)
	}
	defer c.Close()
	hello := map[string]any{"node": id, "cluster": clusterID, "name": "old"}
	for _, l := range incarnations {
		hello["line"] = hex.EncodeToString([]byte(l.Encode()))
	}
	body, err := json.Marshal(hello)
	if err != nil {
		h.Fatal(err)
	}
	head := append([]byte("tcs\x00"), byte(len(protocol)))
	head = append(head, protocol...)
	if _, err := c.Write(append(binary.BigEndian.AppendUint16(head, uint16(len(body))), body...)); err != nil {
		h.Fatal(err)
	}
	var n [2]byte
	if _, err := io.ReadFull(c, n[:]); err != nil {
		h.Fatal(err)
	}
	b := make([]byte, binary.BigEndian.Uint16(n[:]))
	if _, err := io.ReadFull(c, b); err != nil {
		h.Fatal(err)
	}
	if err := json.Unmarshal(b, &resp); err != nil {
		h.Fatal(err)
	}
	return resp
}

// acceptExchange accepts alert exchange connections until stop is called.
func (n *node) acceptExchange() (stop func()) {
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

// A hello without an incarnation is refused, except for alerts, if its sender was left behind by a
// recovery. Any other sender is accepted. A cluster that was never recovered sends no incarnation.
func TestHelloWithoutIncarnation(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		h.assertSameState(nodes...)
		id, old := nodes[0].Status().Cluster.ID, nodes[2].ID()
		stop := nodes[0].acceptExchange()
		for _, protocol := range []string{"tocsin-rpc/1", "tocsin-raft/1", "tocsin-exchange/1"} {
			if got := h.sendHello(1, protocol, old, id); got.Refused || got.Incarnation != "" {
				h.Errorf("%s, in the first incarnation: response = %+v, want no refusal and no incarnation", protocol, got)
			}
		}
		stop()
		for _, n := range nodes {
			n.kill()
		}
		if _, err := h.dataDir(1).MakeOnlyVoter(); err != nil {
			h.Fatal(err)
		}
		h.net.Heal()
		a := h.start(1)
		<-a.Ready()
		stop = a.acceptExchange()
		for _, protocol := range []string{"tocsin-rpc/1", "tocsin-raft/1", "tocsin-exchange/1"} {
			got, alerts := h.sendHello(1, protocol, old, id), protocol == "tocsin-exchange/1"
			if got.Refused == alerts || got.Incarnation == "" || !alerts && !strings.Contains(got.Why, "incarnation 2") {
				h.Errorf("%s, hello of a member that was left behind: response = %+v, want incarnation 2, and a refusal except for alerts", protocol, got)
			}
			if got := h.sendHello(1, protocol, "0123456789abcdef", id); got.Refused {
				h.Errorf("%s, hello of a new node: response = %+v, want no refusal", protocol, got)
			}
		}
		if got := a.Status().Cluster.SplitClusterNodes; len(got) != 1 || got[0].ID != old || got[0].Relation != model.IncarnationOlder {
			h.Errorf("split nodes = %+v, want only the old member, in an older incarnation", got)
		}
		stop()
		stopAll(a)
	})
}

// A cluster that was bootstrapped from a backup never makes the live cluster retire, because the
// live cluster has data that the backup lacks.
func TestBackupRestoredBesideTheLiveCluster(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		h.assertSameState(nodes...)
		snapshot, err := nodes[0].machine.Snapshot()
		if err != nil {
			h.Fatal(err)
		}
		in, out := io.Pipe()
		go func() {
			_, err := snapshot.WriteTo(out)
			_ = out.CloseWithError(err)
		}()
		if _, err := h.dataDir(4).Bootstrap(in); err != nil {
			h.Fatal(err)
		}
		snapshot.Release()
		d := h.start(4, withPeers(1))
		<-d.Ready()
		time.Sleep(time.Minute)
		for _, n := range append(slices.Clone(nodes), d) {
			if !n.Peers.Quorum().Held || n.Status().Node.State == model.StateLeftBehind {
				h.Errorf("node %d is %s, want it to keep its quorum", n.num, n.Status().Node.State)
			}
			if got := strings.Count(h.log(n.num), "Two separate clusters"); got < 1 || got > 3 {
				h.Errorf("node %d logged the split %d times, want 1 to 3", n.num, got)
			}
		}
		nodes[0].putSilence("still")
		// Once the live cluster has lost its quorum, its last node leaves the notifications to the
		// restored cluster.
		stopAll(nodes[1:]...)
		h.waitFor(time.Minute, "the last live node defers to the other cluster", func() bool { q := nodes[0].Peers.Quorum(); return !q.Held && q.Elsewhere })
		stopAll(nodes[0], d)
	})
}
