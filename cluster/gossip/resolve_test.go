package gossip_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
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
