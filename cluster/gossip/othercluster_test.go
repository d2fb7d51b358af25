package gossip_test

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/gossip"
)

// Both sides report each other for as long as they have contact, even if one learns its own cluster
// only later.
func TestOtherClusterIsReportedOnBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		a := open(t, n, 1, nil, func(o *gossip.Options) { o.Meta.Cluster = "red" })
		b := open(t, n, 2, []string{"10.0.0.1:9094"})
		time.Sleep(10 * time.Second)
		if fs := append(a.OtherClusterNodes(), b.OtherClusterNodes()...); len(fs) != 0 {
			t.Errorf("a node without a cluster is listed as a node of another cluster: %+v", fs)
		}
		c := open(t, n, 3, []string{"10.0.0.1:9094"}, func(o *gossip.Options) { o.Meta.Cluster = "red" })
		time.Sleep(10 * time.Second)
		if err := b.UpdateMeta(func(m *gossip.Meta) { m.Cluster = "blue" }); err != nil {
			t.Fatal(err)
		}
		for range 5 {
			time.Sleep(time.Minute)
			fa, fb := a.OtherClusterNodes(), b.OtherClusterNodes()
			if len(fa) != 1 || fa[0].ID != "n2" || fa[0].Cluster != "blue" || fa[0].Peer {
				t.Errorf("red has met %+v", fa)
			}
			if len(fb) != 1 || fb[0].ID != "n1" || fb[0].Cluster != "red" || fb[0].Address != "10.0.0.1:9094" || !fb[0].Peer {
				t.Errorf("blue has met %+v", fb)
			}
		}
		if got := strings.Count(b.log.String(), "to join its cluster, start this node with an empty data directory"); got != 1 {
			t.Errorf("blue logged the hint %d times, want once:\n%s", got, b.log)
		}
		a.stop()
		c.stop()
		time.Sleep(3 * time.Minute)
		if fs := b.OtherClusterNodes(); len(fs) != 0 {
			t.Errorf("a stopped node is still reported: %+v", fs)
		}
		b.stop()
		clustertest.Drain()
	})
}

// If another cluster encrypts its gossip, only the peer's address is known.
func TestPeerWithAnotherKeyIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		key := func(b byte) setup {
			return func(o *gossip.Options) { o.Keys = [][]byte{bytes.Repeat([]byte{b}, 32)} }
		}
		a := open(t, n, 1, nil, key(1), func(o *gossip.Options) { o.Meta.Cluster = "red" })
		b := open(t, n, 2, []string{"10.0.0.1:9094"}, key(2), func(o *gossip.Options) { o.Meta.Cluster = "blue" })
		c := open(t, n, 3, []string{"10.0.0.1:9094"}, key(3))
		time.Sleep(time.Minute)
		if fs := b.OtherClusterNodes(); len(fs) != 1 || fs[0].Address != "10.0.0.1:9094" || fs[0].Cluster != "" || !fs[0].Peer {
			t.Errorf("blue has met %+v", fs)
		}
		if got := strings.Count(b.log.String(), "Peer encrypts its gossip with an unknown key"); got != 1 {
			t.Errorf("blue logged it %d times, want once:\n%s", got, b.log)
		}
		if fs := c.OtherClusterNodes(); len(fs) != 0 || strings.Contains(c.log.String(), "level=ERROR") {
			t.Errorf("a node that waits for its cluster's keys: %+v\n%s", fs, c.log)
		}
		a.stop()
		b.stop()
		c.stop()
		clustertest.Drain()
	})
}
