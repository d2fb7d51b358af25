package gossip_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/gossip"
)

// With UDP blocked, metadata changes still spread promptly, a brief outage does not mark a node
// dead, and the condition is logged once a minute.
func TestWithoutUDP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		block := func() {
			for _, p := range [][2]string{{"10.0.0.1", "10.0.0.2"}, {"10.0.0.1", "10.0.0.3"}, {"10.0.0.2", "10.0.0.3"}} {
				n.Block(p[0], p[1], clustertest.UDP)
			}
		}
		block()
		nodes := openThree(t, n)
		time.Sleep(3 * time.Second)
		for round := range 5 {
			if err := nodes[0].UpdateMeta(func(m *gossip.Meta) { m.ConfigRev++ }); err != nil {
				t.Fatal(err)
			}
			time.Sleep(3 * time.Second)
			for _, x := range nodes[1:] {
				if m, _ := x.Member("n1"); m.Meta.ConfigRev != uint64(round+1) {
					t.Errorf("%s knows version %d of n1, want %d", x.Meta().ID, m.Meta.ConfigRev, round+1)
				}
			}
			n.Split([]string{"10.0.0.1"}, []string{"10.0.0.2", "10.0.0.3"})
			time.Sleep(3 * time.Second)
			n.Heal()
			block()
			for range 600 {
				for _, x := range nodes {
					if got := aliveIDs(x); got != "n1 n2 n3" {
						t.Fatalf("%s sees %s after a short partition", x.Meta().ID, got)
					}
				}
				time.Sleep(100 * time.Millisecond)
			}
		}
		if got := strings.Count(nodes[0].log.String(), "over UDP"); got < 10 || got > 14 {
			t.Errorf("logged %d times in six minutes that UDP is blocked, want once a minute for each of two nodes", got)
		}
		if err := nodes[2].Close(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		for i, x := range nodes {
			if i < 2 {
				expectEqual(t, fmt.Sprint("after n3 was closed, alive on n", i+1), aliveIDs(x), "n1 n2")
			}
			x.stop()
		}
		clustertest.Drain()
	})
}
