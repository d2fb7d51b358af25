package gossip_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/gossip"
	"tocsin/fsm/model"
)

// Both sides report each other for as long as they have contact, even if one learns its own cluster
// only later.
func TestOtherClusterIsReportedOnBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		a := open(t, n, 1, nil, func(o *gossip.Options) { o.Meta.Cluster = "red" })
		b := open(t, n, 2, []string{"10.0.0.1:9094"})
		time.Sleep(10 * time.Second)
		if reported := append(a.OtherClusterNodes(), b.OtherClusterNodes()...); len(reported) != 0 {
			t.Errorf("a node without a cluster is listed as a node of another cluster: %+v", reported)
		}
		c := open(t, n, 3, []string{"10.0.0.1:9094"}, func(o *gossip.Options) { o.Meta.Cluster = "red" })
		time.Sleep(10 * time.Second)
		if err := b.UpdateMeta(func(m *gossip.Meta) { m.Cluster = "blue" }); err != nil {
			t.Fatal(err)
		}
		for range 5 {
			time.Sleep(time.Minute)
			seenByRed, seenByBlue := a.OtherClusterNodes(), b.OtherClusterNodes()
			if len(seenByRed) != 1 || seenByRed[0].ID != "n2" || seenByRed[0].Cluster != "blue" || seenByRed[0].Peer {
				t.Errorf("OtherClusterNodes() on red = %+v, want only n2 of cluster blue, not as a configured peer", seenByRed)
			}
			if len(seenByBlue) != 1 || seenByBlue[0].ID != "n1" || seenByBlue[0].Cluster != "red" || seenByBlue[0].Address != "10.0.0.1:9094" || !seenByBlue[0].Peer {
				t.Errorf("OtherClusterNodes() on blue = %+v, want only the configured peer n1 of cluster red", seenByBlue)
			}
		}
		if got := strings.Count(b.log.String(), "to merge the clusters, run `tocsin raft join` on each node of the cluster whose configuration you give up"); got != 1 {
			t.Errorf("blue logged the hint %d times, want once:\n%s", got, b.log)
		}
		a.stop()
		c.stop()
		time.Sleep(3 * time.Minute)
		if reported := b.OtherClusterNodes(); len(reported) != 0 {
			t.Errorf("a stopped node is still reported: %+v", reported)
		}
		b.stop()
		clustertest.Drain()
	})
}

// If another cluster has another key, only the peer's address is known.
func TestPeerWithAnotherKeyIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		key := func(b byte) option {
			return func(o *gossip.Options) { o.Keys = [][]byte{bytes.Repeat([]byte{b}, 32)} }
		}
		a := open(t, n, 1, nil, key(1), func(o *gossip.Options) { o.Meta.Cluster = "red" })
		b := open(t, n, 2, []string{"10.0.0.1:9094"}, key(2), func(o *gossip.Options) { o.Meta.Cluster = "blue" })
		c := open(t, n, 3, []string{"10.0.0.1:9094"}, key(3))
		time.Sleep(time.Minute)
		if reported := b.OtherClusterNodes(); len(reported) != 1 || reported[0].Address != "10.0.0.1:9094" || reported[0].Cluster != "" || !reported[0].Peer {
			t.Errorf("OtherClusterNodes() on blue = %+v, want only the configured peer's address", reported)
		}
		if got := strings.Count(b.log.String(), "Peer encrypts its gossip with an unknown key"); got != 1 {
			t.Errorf("blue logged the unknown key %d times, want once:\n%s", got, b.log)
		}
		if reported := c.OtherClusterNodes(); len(reported) != 0 || strings.Contains(c.log.String(), "level=ERROR") {
			t.Errorf("node without a cluster: OtherClusterNodes() = %+v, want none and no logged error\n%s", reported, c.log)
		}
		a.stop()
		b.stop()
		c.stop()
		clustertest.Drain()
	})
}

// On an overloaded machine, a new member can take minutes to get the key.
func TestSlowNewNodeHasNoUnknownKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		fresh := open(t, n, 1, nil, func(o *gossip.Options) { o.Keys, o.Alone = [][]byte{bytes.Repeat([]byte{9}, 32)}, true })
		member := open(t, n, 2, []string{"10.0.0.1:9094"}, func(o *gossip.Options) {
			o.Meta.Cluster = "red"
			o.Identify = func(context.Context, string) (model.NodeID, model.ClusterID) { return "n1", "" }
		})
		time.Sleep(time.Minute)
		for _, x := range []*node{member, fresh} {
			if reported := x.OtherClusterNodes(); len(reported) > 0 || strings.Contains(x.log.String(), "unknown key") {
				t.Errorf("OtherClusterNodes() = %+v, want none, and no unknown key in the log:\n%s", reported, x.log)
			}
			x.stop()
		}
		clustertest.Drain()
	})
}

// An Alertmanager answers encrypted gossip with an unencrypted error.
func TestAlertmanagerHasNoUnknownKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		streams, packets, err := n.Host("10.0.0.1").Bind(9094)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			const errorMessage = 13 // memberlist's type of message
			for c, err := streams.Accept(); err == nil; c, err = streams.Accept() {
				_, _ = c.Write([]byte{errorMessage})
				_, _ = io.Copy(io.Discard, c)
				_ = c.Close()
			}
		}()
		member := open(t, n, 2, []string{"10.0.0.1:9094"}, func(o *gossip.Options) { o.Meta.Cluster = "red" })
		time.Sleep(time.Minute)
		if reported := member.OtherClusterNodes(); len(reported) > 0 || strings.Contains(member.log.String(), "unknown key") {
			t.Errorf("OtherClusterNodes() = %+v, want none, and no unknown key in the log:\n%s", reported, member.log)
		}
		member.stop()
		_ = errors.Join(streams.Close(), packets.Close())
		clustertest.Drain()
	})
}
