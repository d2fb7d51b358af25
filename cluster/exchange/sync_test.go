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
	bubble(t, 2, blockDials("n1"), func(r *testCluster) {
		r.until(5*time.Second, "one of them is in sync", r.nodes[0].IsInSync)
		for i := range 3 {
			r.nodes[1].post(hashes(i, 1)...)
			r.until(7*time.Second, "its alert is fetched", r.equal)
			r.nodes[0].post(hashes(10+i, 1)...)
			r.until(100*time.Millisecond, "it receives pushes as usual", r.equal)
		}
	})
}

// A peer that restarts between two rounds and sends no requests is detected by its first response.
func TestRestartDetectedByResponse(t *testing.T) {
	bubble(t, 2, blockDials("n1"), func(r *testCluster) {
		r.until(5*time.Second, "one of them is in sync", r.nodes[0].IsInSync)
		r.nodes[0].post(hashes(0, 10)...)
		r.until(time.Second, "the peer has all", r.equal)
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1500 * time.Millisecond)))
		r.nodes[1].stop()
		r.nodes[1].fakeStore = newFakeStore()
		r.start(1)
		r.until(2*time.Second, "the peer has all", r.equal)
	})
}

// A suspended process is out of sync from the moment it resumes, and compares immediately.
func TestSuspendedProcess(t *testing.T) {
	var still atomic.Bool
	bubble(t, 2, func(o *exchange.Options) {
		if peers := o.Peers; o.Self == "n0" {
			o.Peers = func() []exchange.Peer {
				if still.Load() {
					time.Sleep(20 * time.Second)
					still.Store(false)
				}
				return peers()
			}
		}
	}, func(r *testCluster) {
		r.awaitInSync()
		n := r.nodes[0]
		full := n.value(t, "tocsin_exchange_full_syncs_total")
		still.Store(true)
		time.Sleep(10 * time.Second)
		if n.IsInSync() {
			t.Error("a suspended process reports being in sync")
		}
		time.Sleep(12 * time.Second)
		if !n.IsInSync() || n.value(t, "tocsin_exchange_full_syncs_total") != full+1 {
			t.Errorf("in sync: %v; %v comparisons after %v", n.IsInSync(), n.value(t, "tocsin_exchange_full_syncs_total"), full)
		}
	})
}

// After a partition, a node reports being in sync only once it has the alerts that it missed.
func TestNotInSyncUntilCompared(t *testing.T) {
	bubble(t, 2, nil, func(r *testCluster) {
		r.awaitInSync()
		a, b := r.nodes[0], r.nodes[1]
		r.net.Split([]string{a.ip}, []string{b.ip})
		time.Sleep(20 * time.Second)
		b.post(hashes(0, 100)...)
		r.net.Heal()
		r.net.Delay(a.ip, b.ip, 100*time.Millisecond)
		r.until(10*time.Second, "the node is in sync", func() bool {
			in := a.IsInSync()
			if n := len(a.clone()); in && n != 100 {
				t.Fatalf("in sync with %d alerts", n)
			}
			return in
		})
	})
}

// No alert is transferred before OnConnect has succeeded, on first contact and after each outage.
func TestOnConnect(t *testing.T) {
	var refuse atomic.Bool
	var done atomic.Int64
	refuse.Store(true)
	bubble(t, 2, func(o *exchange.Options) {
		o.OnConnect = func(context.Context, exchange.Peer) error {
			if refuse.Load() {
				return errors.New("not yet")
			}
			done.Add(1)
			return nil
		}
	}, func(r *testCluster) {
		apart := func(when string) {
			t.Helper()
			time.Sleep(3 * time.Second)
			if r.equal() {
				t.Errorf("%s: alerts were transferred before OnConnect succeeded", when)
			}
		}
		r.nodes[0].post(hashes(0, 3)...)
		apart("first contact")
		refuse.Store(false)
		r.until(3*time.Second, "the peer has all", r.equal)
		r.awaitInSync() // one link may have done all the work, so wait for the other
		if n := done.Load(); n != 2 {
			t.Errorf("OnConnect ran %d times at the first contact of two nodes, want 2", n)
		}
		refuse.Store(true)
		r.net.Split([]string{r.nodes[0].ip}, []string{r.nodes[1].ip})
		time.Sleep(20 * time.Second)
		r.nodes[1].post(hashes(10, 3)...)
		r.net.Heal()
		apart("after a cut")
		refuse.Store(false)
		r.until(3*time.Second, "both have all", r.equal)
	})
}

// A suspension counts as an outage, so OnConnect runs again.
func TestOnConnectAfterSuspend(t *testing.T) {
	var done atomic.Int64
	var freeze atomic.Bool
	bubble(t, 2, func(o *exchange.Options) {
		o.OnConnect = func(context.Context, exchange.Peer) error {
			if o.Self == "n0" {
				done.Add(1)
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
		r.until(3*time.Second, "the peer has all", r.equal)
		time.Sleep(10 * time.Second)
		if n := done.Load(); n != 1 {
			t.Fatalf("OnConnect ran %d times at the first contact, want 1", n)
		}
		freeze.Store(true)
		time.Sleep(10 * time.Second)
		if n := done.Load(); n != 2 {
			t.Errorf("OnConnect ran %d times after the suspension, want 2", n)
		}
	})
}
