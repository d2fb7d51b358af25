package app_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
)

// newPartitionedLab returns a lab of size nodes that are not started yet and cannot reach each
// other.
func newPartitionedLab(t *testing.T, size int) *lab {
	t.Helper()
	l := &lab{t: t, net: clustertest.New(1)}
	l.inbox = newInbox(t, l.net.Host("10.0.0.100"))
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte(labConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.stop)
	for i := range size {
		l.nodes = append(l.nodes, l.newNode(i, size, file))
	}
	for _, n := range l.nodes {
		l.partition(n, l.nodes)
	}
	return l
}

// Nodes whose peers never appear notify by their own file, once each, after the hold (I10). When
// the peers do appear, nothing is repeated, and the alert is resolved once.
func TestNotifiesWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newPartitionedLab(t, 3)
		began := time.Now()
		for _, n := range l.nodes {
			l.start(n)
		}
		l.post(`{"alertname":"First"}`, time.Now().Add(time.Hour))
		time.Sleep(5 * time.Minute)
		got := l.inbox.about("First", "firing")
		if len(got) != 3 {
			t.Fatalf("three nodes without a cluster notified %d times, want once each: %+v", len(got), got)
		}
		for _, p := range got {
			if after := p.At.Sub(began); after < 17*time.Second || after > 25*time.Second || p.ID != got[0].ID {
				t.Errorf("notified %s after the start as %s, want after 17.5 s and under one ID", after, p.ID)
			}
		}

		l.net.Heal()
		for _, n := range l.nodes {
			waitFor(t, time.Minute, "the nodes form a cluster", func() bool { return isClosed(n.Ready()) })
		}
		waitFor(t, time.Minute, "the overlays are merged", l.isSettled)
		time.Sleep(5 * time.Minute)
		if again := l.inbox.about("First", "firing"); len(again) != 3 {
			t.Errorf("once there was a cluster it was notified again: %+v", again[3:])
		}
		l.post(`{"alertname":"First"}`, time.Now().Add(-time.Millisecond))
		time.Sleep(2 * time.Minute)
		if over := l.inbox.about("First", "resolved"); len(over) != 1 {
			t.Errorf("%d resolved notifications, want one: %+v", len(over), over)
		}
	})
}

// A node that has notified by its own file joins a cluster that runs the same file, and repeats no
// notification.
func TestJoinAfterNotifyingWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newPartitionedLab(t, 2)
		first, late := l.nodes[0], l.nodes[1]
		first.opts.Settings.Cluster.Peers, first.opts.Settings.Raft.BootstrapExpect = nil, 0
		late.opts.Settings.Raft.BootstrapExpect = 0
		l.start(first)
		waitFor(t, time.Minute, "the first node is ready", func() bool { return isClosed(first.Ready()) })
		l.start(late)
		l.post(`{"alertname":"Late"}`, time.Now().Add(time.Hour))
		time.Sleep(2 * time.Minute)
		if got := l.inbox.about("Late", "firing"); len(got) != 2 {
			t.Fatalf("notified %d times, want once by the cluster and once by the node without: %+v", len(got), got)
		}
		if w := late.do(http.MethodPost, "/-/reload", ""); w.Code != http.StatusOK {
			t.Errorf("reload without a cluster: %d %s", w.Code, w.Body)
		}
		l.net.Heal()
		waitFor(t, time.Minute, "it joins", func() bool { return isClosed(late.Ready()) })
		waitFor(t, time.Minute, "the overlays are merged", l.isSettled)
		time.Sleep(5 * time.Minute)
		if got := l.inbox.about("Late", "firing"); len(got) != 2 {
			t.Errorf("after the node has joined it was notified again: %+v", got[2:])
		}
	})
}

// An Alertmanager's silences and notification log are in effect before there is a cluster, and stay
// in effect afterwards.
func TestAlertmanagerDataWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newPartitionedLab(t, 3)
		for _, n := range l.nodes {
			writeAlertmanagerData(t, n.opts.Settings.DataDir, "Silenced", "Sent")
			l.start(n)
		}
		names := []string{"Silenced", "Sent", "New"}
		for _, name := range names {
			l.post(fmt.Sprintf(`{"alertname":%q}`, name), time.Now().Add(time.Hour))
		}
		expect := func(when string) {
			t.Helper()
			for i, want := range []int{0, 0, 3} {
				if got := l.inbox.about(names[i], "firing"); len(got) != want {
					t.Errorf("%s: %d notifications of %s, want %d", when, len(got), names[i], want)
				}
			}
		}
		time.Sleep(5 * time.Minute)
		expect("without a cluster")
		if w := l.nodes[0].do(http.MethodGet, "/api/v2/silences", ""); !strings.Contains(w.Body.String(), `"id":"Silenced"`) {
			t.Errorf("the silence is not shown: %d %s", w.Code, w.Body)
		}
		l.post(`{"alertname":"Sent","new":"yes"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		if got := l.inbox.about("Sent", "firing"); len(got) != 3 || len(got[0].Alerts) != 2 {
			t.Errorf("a new alert of a group that the Alertmanager has notified of: %+v", got)
		}
		l.net.Heal()
		for _, n := range l.nodes {
			waitFor(t, time.Minute, "the nodes form a cluster", func() bool { return isClosed(n.Ready()) })
		}
		waitFor(t, time.Minute, "the overlays are merged", l.isSettled)
		time.Sleep(5 * time.Minute)
		for i, want := range []int{0, 3, 3} {
			if got := l.inbox.about(names[i], "firing"); len(got) != want {
				t.Errorf("with a cluster: %d notifications of %s, want %d", len(got), names[i], want)
			}
		}
	})
}
