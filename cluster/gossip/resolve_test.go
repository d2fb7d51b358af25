package gossip_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/gossip"
	"tocsin/fsm/model"
)

// A mistyped name or address stays absent, but a peer that has responded once does not.
func TestAbsentPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		n.Name("node2", "10.0.0.2")
		n.Name("nobody", "10.0.0.8")
		a := open(t, n, 1, []string{"10.0.0.1:9094", "node2:9094", "nod3:9094", "nobody:9094", "10.0.0.9:9094"})
		defer a.stop()
		const mistyped = "[nod3:9094 does not resolve: lookup nod3: no such host nobody:9094 (10.0.0.8:9094) does not respond 10.0.0.9:9094 does not respond]"
		time.Sleep(30 * time.Second)
		expectEqual(t, "before node2 starts", fmt.Sprint(a.AbsentPeers()), "[node2:9094 (10.0.0.2:9094) does not respond "+mistyped[1:])
		b := open(t, n, 2, nil)
		time.Sleep(30 * time.Second)
		expectEqual(t, "with node2", fmt.Sprint(a.AbsentPeers()), mistyped)
		b.stop()
		time.Sleep(time.Minute)
		expectEqual(t, "after node2 was lost", fmt.Sprint(a.AbsentPeers()), mistyped)
	})
}

// A removed peer has responded once, even if it made the first contact.
func TestPeerThatJoinedFirstIsNotAbsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		a := open(t, n, 1, []string{"10.0.0.2:9094"}, func(o *gossip.Options) { o.Removed = func(model.NodeID) bool { return true } })
		defer a.stop()
		time.Sleep(30*time.Second + 100*time.Millisecond)
		b := open(t, n, 2, []string{"10.0.0.1:9094"})
		time.Sleep(30 * time.Second)
		b.stop()
		time.Sleep(time.Minute)
		expectEqual(t, "after node2 was removed", fmt.Sprint(a.AbsentPeers()), "[]")
	})
}

// A peer with an address of each IP version counts as one node. Both addresses stay listed, because a
// new node may advertise either.
func TestPeerWithBothIPVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		n.Name("both", "fd00::2", "10.0.0.2")
		n.Name("only6", "fd00::3")
		peers := []string{"both:9094", "only6:9094"}
		for i, tt := range []struct{ advertise, want string }{
			{"10.0.0.8:9094", "[10.0.0.2:9094 [fd00::3]:9094]"},
			{"[fd00::9]:9094", "[[fd00::2]:9094 [fd00::3]:9094]"},
		} {
			a := open(t, n, 8+i, peers, func(o *gossip.Options) { o.Advertise = tt.advertise })
			a.RefreshPeers(t.Context())
			addresses, _, _ := a.PeerAddresses()
			expectEqual(t, "peers of "+tt.advertise, fmt.Sprint(addresses), tt.want)
			expectEqual(t, "listed at "+tt.advertise, fmt.Sprint(a.AddressesOf(peers[:1])), "[[fd00::2]:9094 10.0.0.2:9094]")
			a.stop()
		}
	})
}
