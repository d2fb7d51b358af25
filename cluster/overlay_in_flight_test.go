package cluster_test

import (
	"context"
	"testing"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/fsm/model"
)

// inFlightOverlay returns the overlay of a send that has begun.
func (n *node) inFlightOverlay(k model.DeliveryKey, seq uint64, firing ...model.AlertHash) model.Overlay {
	o := n.overlay(k, seq)
	o.Maybe, o.Delivery.Outcome, o.Delivery.Firing = model.NewAlertSet(firing...), 0, uint32(len(firing))
	return o
}

// The quorum may return while a notification is being sent without one. Until the send ends, its
// overlay is neither announced nor merged, by its node or by the leader.
func TestInFlightOverlayStaysLocal(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		isolated := except(nodes, leaderOf(nodes...))[0]
		rest := except(nodes, isolated)
		k := key("x")
		h.partition(isolated, rest)
		inFlight := isolated.inFlightOverlay(k, 1, 7)
		if err := isolated.Offline.Keep(inFlight); err != nil {
			t.Fatal(err)
		}
		h.net.Heal()
		h.waitFor(5*time.Second, "the quorum is back", func() bool { return isolated.Peers.Quorum().Held })
		time.Sleep(2 * time.Minute) // long enough for a full gossip exchange
		if e, ok := rest[0].Ledger.Entry(k); ok {
			t.Fatalf("the ledger has a send that is in flight: %+v", e)
		}
		for _, n := range rest {
			if got := n.Offline.Overlays(k); len(got) > 0 {
				t.Fatalf("node %d received a send that is in flight: %+v", n.num, got)
			}
		}
		if got := isolated.Offline.Overlays(k); len(got) != 1 {
			t.Errorf("the node itself has %+v, want the overlay that it kept", got)
		}
		sent := isolated.overlay(k, 2, 7)
		if err := isolated.Offline.Keep(sent); err != nil {
			t.Fatal(err)
		}
		isolated.Offline.Announce(sent)
		h.waitFor(2*time.Second, "the ledger has the overlay", func() bool {
			e, ok := rest[0].Ledger.Entry(k)
			return ok && e.Must.Equal(model.NewAlertSet(7)) && len(e.Maybe) == 0
		})
	})
}

// A failed send is announced, and merged as uncertain.
func TestFailedSendIsMergedInDoubt(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		n := nodes[0]
		inFlight := n.inFlightOverlay(key("x"), 1, 7)
		if err := n.Offline.Keep(inFlight); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if _, ok := n.Ledger.Entry(inFlight.Key); ok {
			t.Fatal("the ledger has a send that is in flight")
		}
		if err := n.Offline.Keep(inFlight); err != nil {
			t.Fatal(err)
		}
		n.Offline.Announce(inFlight)
		h.waitFor(2*time.Second, "the ledger has the overlay as uncertain", func() bool {
			e, ok := nodes[1].Ledger.Entry(inFlight.Key)
			return ok && e.Maybe.Equal(model.NewAlertSet(7)) && len(e.Must) == 0
		})
	})
}

// After a restart, a send that was in flight is merged as uncertain.
func TestInFlightOverlayAfterACrash(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		isolated := except(nodes, leaderOf(nodes...))[0]
		rest := except(nodes, isolated)
		inFlight := isolated.inFlightOverlay(key("x"), 1, 7)
		if err := isolated.Offline.Keep(inFlight); err != nil {
			t.Fatal(err)
		}
		isolated.kill()
		h.net.Heal()
		restarted := h.start(isolated.num, withPeers(1, 2, 3))
		h.waitFor(30*time.Second, "the ledger has the overlay as uncertain", func() bool {
			e, ok := rest[0].Ledger.Entry(inFlight.Key)
			return ok && e.Maybe.Equal(model.NewAlertSet(7))
		})
		stopAll(append(rest, restarted)...)
	})
}

// A withdrawn overlay is deleted from memory and from the file.
func TestWithdrawnOverlayIsForgotten(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		n := nodes[0]
		inFlight := n.inFlightOverlay(key("x"), 1, 7)
		if err := n.Offline.Keep(inFlight); err != nil {
			t.Fatal(err)
		}
		n.Offline.Withdraw(inFlight)
		if got := n.Offline.Overlays(inFlight.Key); len(got) > 0 || n.Status().Node.PendingOverlays > 0 {
			t.Errorf("Overlays() after Withdraw = %+v, want none", got)
		}
		time.Sleep(time.Minute)
		if kept, err := n.local.Journal.Overlays(); err != nil || len(kept) > 0 {
			t.Errorf("overlays in the file = %+v, %v; want none", kept, err)
		}
		if _, ok := nodes[1].Ledger.Entry(inFlight.Key); ok {
			t.Error("the withdrawn overlay was merged into the ledger")
		}
	})
}

// After a swap, each side has everything that the other sent without a quorum, except sends in
// flight.
func TestOverlaysAreSwapped(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		h.block(clustertest.TCP, nodes...)
		h.block(clustertest.UDP, nodes...)
		h.waitFor(5*time.Second, "no node has a quorum", func() bool { return !nodes[0].Peers.Quorum().Held && !nodes[1].Peers.Quorum().Held })
		for i, n := range nodes[:2] {
			o := n.overlay(key("x"), 1, model.AlertHash(i))
			if err := n.Offline.Keep(o); err != nil {
				t.Fatal(err)
			}
			n.Offline.Announce(o)
			if err := n.Offline.Keep(n.inFlightOverlay(key("y"), 2, 7)); err != nil {
				t.Fatal(err)
			}
		}
		h.net.Unblock(ip(1), ip(2), clustertest.TCP)
		if err := nodes[0].SwapOverlays(context.Background(), nodes[1].Address()); err != nil {
			t.Fatal(err)
		}
		for _, n := range nodes[:2] {
			// With two of three nodes connected, the overlays may already be in the ledger.
			e, ok := n.Ledger.Entry(key("x"))
			if got := n.Offline.Overlays(key("x")); len(got) != 2 && (!ok || len(e.Merged) != 2) {
				t.Errorf("node %d has the overlays %+v, want those of both nodes", n.num, got)
			}
			if got := n.Offline.Overlays(key("y")); len(got) != 1 {
				t.Errorf("node %d has in-flight overlays %+v, want only its own", n.num, got)
			}
		}
		h.net.Heal()
		h.waitFor(20*time.Second, "a quorum", func() bool {
			return nodes[0].Peers.Quorum().Held && nodes[1].Peers.Quorum().Held && nodes[2].Peers.Quorum().Held
		})
		for _, n := range nodes[:2] {
			n.Offline.Withdraw(n.inFlightOverlay(key("y"), 2, 7))
		}
	})
}
