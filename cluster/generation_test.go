package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/gossip"
	"tocsin/cluster/incarnation"
	"tocsin/fsm/model"
)

// recoveredTrio returns three running nodes. b was made the only voter while the others were down,
// and is still partitioned from them.
func (r *rig) recovered() (a, b, c *node) {
	r.Helper()
	nodes := r.trio()
	nodes[0].put("before")
	r.sameState(nodes...)
	for _, n := range nodes {
		n.kill()
	}
	if _, err := r.folder(2).MakeOnlyVoter(); err != nil {
		r.Fatal(err)
	}
	r.net.Heal()
	r.partOff(2)
	a, c = r.start(1, peers(2, 3)), r.start(3, peers(1, 2))
	b = r.start(2, peers(1, 3))
	<-b.Ready()
	r.until(10*time.Second, "a majority of the old members leads", func() bool { return leaderOf(a, c) != nil && a.Peers.Quorum().Held && c.Peers.Quorum().Held })
	return a, b, c
}

// awaitLeftBehind waits until the nodes have retired.
func (r *rig) leftBehind(nodes ...*node) {
	r.Helper()
	for _, n := range nodes {
		r.until(time.Minute, "it retires", func() bool { return n.Status().Node.State == model.StateLeftBehind })
	}
}

// startFakeGossip runs a gossip-only node on machine 9, until stop is called.
func (r *rig) gossips(meta gossip.Meta) (stop func()) {
	r.Helper()
	host := r.net.Host(ip(9))
	streams, packets, err := host.Bind(9094)
	if err != nil {
		r.Fatal(err)
	}
	meta.Raft = ip(9) + ":9094"
	g, err := gossip.Open(gossip.Options{
		Meta: meta, Peers: []string{ip(1) + ":9094"}, Resolve: host.Resolve,
		Sockets: gossip.Sockets{Streams: streams, Packets: packets, Dial: host.Dial},
	})
	if err != nil {
		r.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); g.Run(ctx) }()
	return func() {
		cancel()
		<-done
		if err := g.Close(); err != nil {
			r.Error(err)
		}
	}
}

// Anyone who knows the cluster ID can gossip a newer incarnation. Nodes report and log that, but do
// not retire.
func TestGossipSendsNobodyBack(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		stop := r.gossips(gossip.Meta{
			ID: "stranger", Cluster: nodes[0].Status().Cluster.ID, Flags: gossip.FlagQuorum, Incarnation: incarnation.Incarnation{}.Next(time.Now()).Encode(),
		})
		time.Sleep(30 * time.Second)
		for _, n := range nodes {
			if !n.Peers.Quorum().Held || n.Status().Node.State == model.StateLeftBehind || n.sees()["stranger"] != model.IncarnationNewer {
				r.Errorf("node %d is %s and sees %v", n.i, n.Status().Node.State, n.sees())
			}
			if got := strings.Count(r.log(n.i), "Gossip shows a newer incarnation"); got != 1 {
				r.Errorf("node %d logged the unreachable newer incarnation %d times, want once", n.i, got)
			}
		}
		nodes[0].put("still")
		stop()
		stopAll(nodes...)
	})
}

// To abandon a recovered incarnation, the operator stops its nodes and restarts those that were
// left behind. The node restarted first learns of the stopped nodes from one that is still running,
// and must not retire again.
func TestTheRecoveredGenerationGoes(t *testing.T) {
	bubble(t, func(r *rig) {
		a, b, c := r.recovered()
		r.net.Heal()
		r.leftBehind(a, c)
		b.kill()
		a.stop()
		a = r.start(1, peers(2, 3))
		r.until(10*time.Second, "it learns of the stopped node", func() bool { return a.sees()[b.ID()] == model.IncarnationNewer })
		time.Sleep(30 * time.Second)
		c.stop()
		c = r.start(3, peers(1, 2))
		r.until(30*time.Second, "both have a quorum", func() bool { return a.Peers.Quorum().Held && c.Peers.Quorum().Held })
		c.put("again")
		if !c.has("before") {
			r.Error("an earlier write is lost")
		}
		stopAll(a, c)
	})
}

// A node of the newer incarnation that gossip reaches but alerts do not cannot notify about them,
// so the older nodes keep notifying.
func TestNewerGenerationBehindAClosedPort(t *testing.T) {
	bubble(t, func(r *rig) {
		a, b, c := r.recovered()
		r.net.Heal()
		r.leftBehind(a, c)
		time.Sleep(10 * time.Second)
		for _, open := range []bool{true, false} {
			if !open {
				r.block(clustertest.TCP, a, b)
				r.block(clustertest.TCP, c, b)
				time.Sleep(10 * time.Second)
			}
			for _, n := range []*node{a, c} {
				if q := n.Peers.Quorum(); q.Held || q.Elsewhere != open {
					r.Errorf("port open %v: node %d has %+v", open, n.i, q)
				}
			}
		}
		r.net.Heal()
		stopAll(a, c, b)
	})
}

// No number of unrelated incarnations can hide a newer one.
func TestNewerGenerationAmongMany(t *testing.T) {
	bubble(t, func(r *rig) {
		n := r.start(1)
		<-n.Ready()
		of := n.Status().Cluster.ID
		for i := range 100 {
			r.sayHello(1, "tocsin-rpc/1", model.NodeID(fmt.Sprint("other", i)), of, incarnation.Incarnation{}.NextUnrelated(time.Now()))
			synctest.Wait() // concurrent handshakes are limited
		}
		if got := len(n.Status().Cluster.SplitClusterNodes); got != 64 || n.Status().Node.State != model.StateLeader {
			r.Errorf("it is %s and sees %d", n.Status().Node.State, got)
		}
		r.sayHello(1, "tocsin-rpc/1", "newer", of, incarnation.Incarnation{}.Next(time.Now()))
		r.leftBehind(n)
		n.stop()
	})
}

// A node that was removed before a recovery is not mistaken for one that the recovery left behind.
func TestRemovedNodeIsOfNoOlderGeneration(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		left := nodes[2].ID()
		for _, n := range nodes {
			n.kill()
		}
		if _, err := r.folder(1).MakeOnlyVoter(); err != nil {
			r.Fatal(err)
		}
		r.net.Heal()
		n := r.start(1)
		<-n.Ready()
		for id, want := range map[model.NodeID]int{"removed": 0, left: 1} {
			stop := r.gossips(gossip.Meta{ID: id, Cluster: n.Status().Cluster.ID, Flags: gossip.FlagDegraded})
			time.Sleep(10 * time.Second)
			if seen := n.sees(); len(seen) != want {
				r.Errorf("with %s it sees %v", id, seen)
			}
			stop()
			time.Sleep(time.Minute)
		}
		n.stop()
	})
}

// An overlay based on the old incarnation's ledger is not based on the recovered ledger, even if
// the revisions match.
func TestOverlayOfAnotherLine(t *testing.T) {
	bubble(t, func(r *rig) {
		a, b, c := r.recovered()
		heard, kept := key("heard"), key("kept")
		for i, k := range []model.DeliveryKey{heard, kept} {
			b.settled(k, token(byte(i+1)))
			for j := range 3 {
				a.settled(k, token(byte(10*i+j+1)))
			}
		}
		r.net.Heal()
		r.leftBehind(a, c)
		a.Offline.Announce(a.overlay(heard, 1, 7))
		under := c.overlay(kept, 1, 7)
		under.Delivery.Outcome = 0 // not announced
		if err := c.Offline.Keep(under); err != nil {
			r.Fatal(err)
		}
		c.stop()
		if _, err := r.folder(3).Rejoin(); err != nil {
			r.Fatal(err)
		}
		r.net.Delay(ip(2), ip(3), 150*time.Millisecond) // it reaches the leader before it has a state
		c = r.start(3, peers(2))
		for _, k := range []model.DeliveryKey{heard, kept} {
			r.until(time.Minute, "the ledger has it", func() bool { e, _ := b.Ledger.Entry(k); return len(e.Merged) > 0 })
			if e, _ := b.Ledger.Entry(k); len(e.Must) > 0 || !e.Maybe.Equal(model.NewAlertSet(1, 2, 7)) {
				r.Errorf("%s: must %v, maybe %v; want all in doubt", k.Group, e.Must, e.Maybe)
			}
		}
		stopAll(a, c, b)
	})
}
