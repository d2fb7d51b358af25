package gossip_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/gossip"
)

// peerLabels returns the peer labels for which n has series.
func peerLabels(t *testing.T, n *node) string {
	t.Helper()
	families, err := n.reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, f := range families {
		if f.GetName() != "alertmanager_cluster_alive_messages_total" && f.GetName() != "alertmanager_cluster_pings_seconds" {
			continue
		}
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				out = append(out, l.GetValue())
			}
		}
	}
	slices.Sort(out)
	return strings.Join(slices.Compact(out), " ")
}

// aliveMessages returns how many alive messages n has counted for name.
func aliveMessages(t *testing.T, n *node, name string) float64 {
	t.Helper()
	families, err := n.reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "alertmanager_cluster_alive_messages_total" && m.GetLabel()[0].GetValue() == name {
				return m.GetCounter().GetValue()
			}
		}
	}
	return 0
}

// Series exist only for the names of current members, however often nodes are renamed or replaced.
func TestSeriesFollowMemberNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		forgetQuickly := func(o *gossip.Options) { o.Timing.ReconnectTimeout = time.Minute }
		a := open(t, n, 1, nil, forgetQuickly)
		b := open(t, n, 2, []string{"10.0.0.1:9094"})
		time.Sleep(time.Minute)
		expectEqual(t, "labels initially", peerLabels(t, a), "am1 am2")
		if err := b.UpdateMeta(func(m *gossip.Meta) { m.Name = "other" }); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		expectEqual(t, "labels after the peer was renamed", peerLabels(t, a), "am1 other")
		expectEqual(t, "labels on the renamed peer", peerLabels(t, b), "am1 other")

		b.stop()
		b = open(t, n, 2, []string{"10.0.0.1:9094"}, func(o *gossip.Options) { o.Meta.Name = "third" })
		time.Sleep(time.Minute)
		expectEqual(t, "labels after the peer restarted under another name", peerLabels(t, a), "am1 third")

		b.stop()
		c := open(t, n, 3, []string{"10.0.0.1:9094"}, func(o *gossip.Options) { o.Meta.Name = "third" })
		for range 60 {
			before := aliveMessages(t, a, "third")
			time.Sleep(5 * time.Second)
			if now := aliveMessages(t, a, "third"); now < before {
				t.Errorf("alive messages went from %v to %v when another node with the same name was pruned", before, now)
			}
		}
		if _, known := a.Member("n2"); known {
			t.Fatal("the lost node was not pruned, so the test proves nothing")
		}
		expectEqual(t, "labels after another node took over the name", peerLabels(t, a), "am1 third")
		c.stop()
		time.Sleep(5 * time.Minute)
		expectEqual(t, "labels after all peers were pruned", peerLabels(t, a), "am1")
		a.stop()
		clustertest.Drain()
	})
}
