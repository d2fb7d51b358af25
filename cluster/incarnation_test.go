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

// startSplitByRecovery returns three running nodes. b was made the only voter while a and c were
// down, and is still partitioned from them.
func (h *harness) startSplitByRecovery() (a, b, c *node) {
	h.Helper()
	nodes := h.startThreeNodes()
	nodes[0].putSilence("before")
	h.assertSameState(nodes...)
	for _, n := range nodes {
		n.kill()
	}
	if _, err := h.dataDir(2).MakeOnlyVoter(); err != nil {
		h.Fatal(err)
	}
	h.net.Heal()
	h.isolate(2)
	a, c = h.start(1, withPeers(2, 3)), h.start(3, withPeers(1, 2))
	b = h.start(2, withPeers(1, 3))
	<-b.Ready()
	h.waitFor(10*time.Second, "a majority of the old members leads", func() bool { return leaderOf(a, c) != nil && a.Peers.Quorum().Held && c.Peers.Quorum().Held })
	return a, b, c
}

// awaitLeftBehind waits until the nodes have retired.
func (h *harness) awaitLeftBehind(nodes ...*node) {
	h.Helper()
	for _, n := range nodes {
		h.waitFor(time.Minute, "the node retires", func() bool { return n.Status().Node.State == model.StateLeftBehind })
	}
}

// startFakeGossip runs a gossip-only node on machine 9, until stop is called.
func (h *harness) startFakeGossip(meta gossip.Meta) (stop func()) {
	h.Helper()
	host := h.net.Host(ip(9))
	streams, packets, err := host.Bind(9094)
	if err != nil {
		h.Fatal(err)
	}
	meta.Raft = ip(9) + ":9094"
	g, err := gossip.Open(gossip.Options{
		Meta: meta, Peers: []string{ip(1) + ":9094"}, Resolve: host.Resolve,
		Sockets: gossip.Sockets{Streams: streams, Packets: packets, Dial: host.Dial},
	})
	if err != nil {
		h.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); g.Run(ctx) }()
	return func() {
		cancel()
		<-done
		if err := g.Close(); err != nil {
			h.Error(err)
		}
	}
}

// Anyone who knows the cluster ID can claim a newer incarnation in gossip. Nodes report and log
// such a claim, but do not retire because of it.
func TestGossipAloneRetiresNoNode(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		stop := h.startFakeGossip(gossip.Meta{
			ID: "stranger", Cluster: nodes[0].Status().Cluster.ID, Flags: gossip.FlagQuorum, Incarnation: incarnation.Incarnation{}.Next(time.Now()).Encode(),
		})
		time.Sleep(30 * time.Second)
		for _, n := range nodes {
			if !n.Peers.Quorum().Held || n.Status().Node.State == model.StateLeftBehind || n.splitRelations()["stranger"] != model.IncarnationNewer {
				h.Errorf("node %d is %s and reports %v, want it to keep its quorum and report a newer incarnation", n.num, n.Status().Node.State, n.splitRelations())
			}
			if got := strings.Count(h.log(n.num), "Gossip shows a newer incarnation"); got != 1 {
				h.Errorf("node %d logged the unreachable newer incarnation %d times, want once", n.num, got)
			}
		}
		nodes[0].putSilence("still")
		stop()
		stopAll(nodes...)
	})
}

// To abandon a recovered incarnation, the operator stops its nodes and restarts the nodes that were
// left behind. The first node to restart learns of the stopped nodes through gossip from a node
// that is still running. It must not retire again.
func TestRecoveredIncarnationIsAbandoned(t *testing.T) {
	inBubble(t, func(h *harness) {
		a, b, c := h.startSplitByRecovery()
		h.net.Heal()
		h.awaitLeftBehind(a, c)
		b.kill()
		a.stop()
		a = h.start(1, withPeers(2, 3))
		h.waitFor(10*time.Second, "the node learns of the stopped node", func() bool { return a.splitRelations()[b.ID()] == model.IncarnationNewer })
		time.Sleep(30 * time.Second)
		c.stop()
		c = h.start(3, withPeers(1, 2))
		h.waitFor(30*time.Second, "both nodes have a quorum", func() bool { return a.Peers.Quorum().Held && c.Peers.Quorum().Held })
		c.putSilence("again")
		if !c.hasSilence("before") {
			h.Error("an earlier write is lost")
		}
		stopAll(a, c)
	})
}

// If only gossip reaches a node of the newer incarnation, that node gets no alerts and cannot send
// notifications for them. The older nodes must therefore keep notifying.
func TestNewerIncarnationBehindAClosedPort(t *testing.T) {
	inBubble(t, func(h *harness) {
		a, b, c := h.startSplitByRecovery()
		h.net.Heal()
		h.awaitLeftBehind(a, c)
		time.Sleep(10 * time.Second)
		for _, portOpen := range []bool{true, false} {
			if !portOpen {
				h.block(clustertest.TCP, a, b)
				h.block(clustertest.TCP, c, b)
				time.Sleep(10 * time.Second)
			}
			for _, n := range []*node{a, c} {
				if q := n.Peers.Quorum(); q.Held || q.Elsewhere != portOpen {
					h.Errorf("port open = %v: node %d has the quorum %+v, want none of its own, and one elsewhere only while the port is open", portOpen, n.num, q)
				}
			}
		}
		h.net.Heal()
		stopAll(a, c, b)
	})
}

// No number of unrelated incarnations can hide a newer one.
func TestNewerIncarnationAmongMany(t *testing.T) {
	inBubble(t, func(h *harness) {
		n := h.start(1)
		<-n.Ready()
		clusterID := n.Status().Cluster.ID
		for i := range 100 {
			h.sendHello(1, "tocsin-rpc/1", model.NodeID(fmt.Sprint("other", i)), clusterID, incarnation.Incarnation{}.NextUnrelated(time.Now()))
			synctest.Wait() // concurrent handshakes are limited
		}
		if got := len(n.Status().Cluster.SplitClusterNodes); got != 64 || n.Status().Node.State != model.StateLeader {
			h.Errorf("the node is %s and lists %d nodes of other incarnations, want a leader that lists 64", n.Status().Node.State, got)
		}
		h.sendHello(1, "tocsin-rpc/1", "newer", clusterID, incarnation.Incarnation{}.Next(time.Now()))
		h.awaitLeftBehind(n)
		n.stop()
	})
}

// A node that was removed before a recovery is not mistaken for one that the recovery left behind.
func TestRemovedNodeIsNotAnOlderIncarnation(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leftBehindID := nodes[2].ID()
		for _, n := range nodes {
			n.kill()
		}
		if _, err := h.dataDir(1).MakeOnlyVoter(); err != nil {
			h.Fatal(err)
		}
		h.net.Heal()
		n := h.start(1)
		<-n.Ready()
		for id, want := range map[model.NodeID]int{"removed": 0, leftBehindID: 1} {
			stop := h.startFakeGossip(gossip.Meta{ID: id, Cluster: n.Status().Cluster.ID, Flags: gossip.FlagDegraded})
			time.Sleep(10 * time.Second)
			if seen := n.splitRelations(); len(seen) != want {
				h.Errorf("with node %s in gossip: split nodes = %v, want %d", id, seen, want)
			}
			stop()
			time.Sleep(time.Minute)
		}
		n.stop()
	})
}

// An overlay that is based on the old incarnation's ledger must not count as based on the recovered
// ledger, even if the revisions match.
func TestOverlayOfAnotherIncarnation(t *testing.T) {
	inBubble(t, func(h *harness) {
		a, b, c := h.startSplitByRecovery()
		announcedKey, localKey := key("heard"), key("kept")
		for i, k := range []model.DeliveryKey{announcedKey, localKey} {
			b.recordNotification(k, token(byte(i+1)))
			for j := range 3 {
				a.recordNotification(k, token(byte(10*i+j+1)))
			}
		}
		h.net.Heal()
		h.awaitLeftBehind(a, c)
		a.Offline.Announce(a.overlay(announcedKey, 1, 7))
		inFlight := c.overlay(localKey, 1, 7)
		inFlight.Delivery.Outcome = 0 // not announced
		if err := c.Offline.Keep(inFlight); err != nil {
			h.Fatal(err)
		}
		c.stop()
		if _, err := h.dataDir(3).Rejoin(); err != nil {
			h.Fatal(err)
		}
		h.net.Delay(ip(2), ip(3), 150*time.Millisecond) // so that node 3 reaches the leader before it has a state
		c = h.start(3, withPeers(2))
		for _, k := range []model.DeliveryKey{announcedKey, localKey} {
			h.waitFor(time.Minute, "the ledger has it", func() bool { e, _ := b.Ledger.Entry(k); return len(e.Merged) > 0 })
			if e, _ := b.Ledger.Entry(k); len(e.Must) > 0 || !e.Maybe.Equal(model.NewAlertSet(1, 2, 7)) {
				h.Errorf("%s: must %v, maybe %v; want all in doubt", k.Group, e.Must, e.Maybe)
			}
		}
		stopAll(a, c, b)
	})
}
