package exchange_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cluster/exchange"
)

// blockDials makes a node's dials fail, like a firewall that allows only incoming connections.
func blockDials(id string) func(*exchange.Options) {
	return func(o *exchange.Options) {
		if o.Self == id {
			o.Dial = func(context.Context, string) (net.Conn, error) { return nil, errors.New("no way out") }
		}
	}
}

// The alerts of a peer that cannot dial this node are fetched from it.
func TestOneWayConnectivity(t *testing.T) {
	runCluster(t, 2, blockDials("n1"), func(r *testCluster) {
		r.waitUntil(5*time.Second, "n0 is in sync", r.nodes[0].IsInSync)
		for i := range 3 {
			r.nodes[1].post(hashes(i, 1)...)
			r.waitUntil(7*time.Second, "n0 has fetched the alert of n1", r.haveSameAlerts)
			r.nodes[0].post(hashes(10+i, 1)...)
			r.waitUntil(100*time.Millisecond, "n1 has received the push", r.haveSameAlerts)
		}
	})
}

// A peer that restarts between two rounds and sends no requests is detected by its first response.
func TestRestartDetectedByResponse(t *testing.T) {
	runCluster(t, 2, blockDials("n1"), func(r *testCluster) {
		r.waitUntil(5*time.Second, "n0 is in sync", r.nodes[0].IsInSync)
		r.nodes[0].post(hashes(0, 10)...)
		r.waitUntil(time.Second, "the peer has all alerts", r.haveSameAlerts)
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1500 * time.Millisecond)))
		r.nodes[1].stop()
		r.nodes[1].fakeStore = newFakeStore()
		r.start(1)
		r.waitUntil(2*time.Second, "the restarted peer has all alerts", r.haveSameAlerts)
	})
}

// A suspended process is out of sync from the moment it resumes, and compares immediately.
func TestSuspendedProcess(t *testing.T) {
	var suspend atomic.Bool
	runCluster(t, 2, func(o *exchange.Options) {
		if peers := o.Peers; o.Self == "n0" {
			o.Peers = func() []exchange.Peer {
				if suspend.Load() {
					time.Sleep(20 * time.Second)
					suspend.Store(false)
				}
				return peers()
			}
		}
	}, func(r *testCluster) {
		r.awaitInSync()
		n := r.nodes[0]
		fullSyncsBefore := n.metric(t, "tocsin_exchange_full_syncs_total")
		suspend.Store(true)
		time.Sleep(10 * time.Second)
		if n.IsInSync() {
			t.Error("a suspended process reports being in sync")
		}
		time.Sleep(12 * time.Second)
		if !n.IsInSync() || n.metric(t, "tocsin_exchange_full_syncs_total") != fullSyncsBefore+1 {
			t.Errorf("after resuming: IsInSync = %v with %v full comparisons, want true with one more than %v", n.IsInSync(), n.metric(t, "tocsin_exchange_full_syncs_total"), fullSyncsBefore)
		}
	})
}

// After a partition, a node reports being in sync only once it has the alerts that it missed.
func TestNotInSyncUntilCompared(t *testing.T) {
	runCluster(t, 2, nil, func(r *testCluster) {
		r.awaitInSync()
		a, b := r.nodes[0], r.nodes[1]
		r.net.Split([]string{a.ip}, []string{b.ip})
		time.Sleep(20 * time.Second)
		b.post(hashes(0, 100)...)
		r.net.Heal()
		r.net.Delay(a.ip, b.ip, 100*time.Millisecond)
		r.waitUntil(10*time.Second, "the node is in sync", func() bool {
			inSync := a.IsInSync()
			if n := len(a.clone()); inSync && n != 100 {
				t.Fatalf("in sync with %d alerts, want 100", n)
			}
			return inSync
		})
	})
}

// No alert is transferred before OnConnect has succeeded, on first contact and after each outage.
func TestOnConnect(t *testing.T) {
	var refuse atomic.Bool
	var connects atomic.Int64
	refuse.Store(true)
	runCluster(t, 2, func(o *exchange.Options) {
		o.OnConnect = func(context.Context, exchange.Peer) error {
			if refuse.Load() {
				return errors.New("not yet")
			}
			connects.Add(1)
			return nil
		}
	}, func(r *testCluster) {
		expectNoTransfer := func(when string) {
			t.Helper()
			time.Sleep(3 * time.Second)
			if r.haveSameAlerts() {
				t.Errorf("%s: alerts were transferred before OnConnect succeeded", when)
			}
		}
		r.nodes[0].post(hashes(0, 3)...)
		expectNoTransfer("first contact")
		refuse.Store(false)
		r.waitUntil(3*time.Second, "the peer has all alerts", r.haveSameAlerts)
		r.awaitInSync() // one link may have done all the work, so wait for the other
		if n := connects.Load(); n != 2 {
			t.Errorf("OnConnect ran %d times at the first contact of two nodes, want 2", n)
		}
		refuse.Store(true)
		r.net.Split([]string{r.nodes[0].ip}, []string{r.nodes[1].ip})
		time.Sleep(20 * time.Second)
		r.nodes[1].post(hashes(10, 3)...)
		r.net.Heal()
		expectNoTransfer("after a partition")
		refuse.Store(false)
		r.waitUntil(3*time.Second, "both nodes have all alerts", r.haveSameAlerts)
	})
}

// A suspension counts as an outage, so OnConnect runs again.
func TestOnConnectAfterSuspend(t *testing.T) {
	var connects atomic.Int64
	var freeze atomic.Bool
	runCluster(t, 2, func(o *exchange.Options) {
		o.OnConnect = func(context.Context, exchange.Peer) error {
			if o.Self == "n0" {
				connects.Add(1)
			}
			return nil
		}
		peers := o.Peers
		o.Peers = func() []exchange.Peer {
			if o.Self == "n0" && freeze.CompareAndSwap(true, false) {
				time.Sleep(4 * time.Second) // pollPeers is blocked meanwhile
			}
			return peers()
		}
	}, func(r *testCluster) {
		r.nodes[0].post(hashes(0, 3)...)
		r.waitUntil(3*time.Second, "the peer has all alerts", r.haveSameAlerts)
		time.Sleep(10 * time.Second)
		if n := connects.Load(); n != 1 {
			t.Fatalf("OnConnect ran %d times at the first contact, want 1", n)
		}
		freeze.Store(true)
		time.Sleep(10 * time.Second)
		if n := connects.Load(); n != 2 {
			t.Errorf("OnConnect ran %d times after the suspension, want 2", n)
		}
	})
}
