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
)

// newPartitionedCluster returns a testCluster whose nodes are not started yet and cannot reach each
// other.
func newPartitionedCluster(t *testing.T, size int) *testCluster {
	t.Helper()
	tc := newEmptyCluster(t)
	tc.receiver = newFakeReceiver(t, tc.net.Host("10.0.0.100"))
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte(testConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tc.stop)
	for i := range size {
		tc.nodes = append(tc.nodes, tc.newNode(i, size, file))
	}
	for _, n := range tc.nodes {
		tc.partition(n, tc.nodes)
	}
	return tc
}

// Nodes that cannot find their peers wait briefly and then notify using their own configuration
// files, once each (I10). When the peers appear, nothing is repeated, and one resolved notification
// is sent.
func TestNotifiesWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPartitionedCluster(t, 3)
		began := time.Now()
		for _, n := range tc.nodes {
			tc.start(n)
		}
		tc.post(`{"alertname":"First"}`, time.Now().Add(time.Hour))
		time.Sleep(5 * time.Minute)
		got := tc.receiver.notificationsFor("First", "firing")
		if len(got) != 3 {
			t.Fatalf("three nodes without a cluster notified %d times, want once each: %+v", len(got), got)
		}
		for _, p := range got {
			if after := p.At.Sub(began); after < 17*time.Second || after > 25*time.Second || p.ID != got[0].ID {
				t.Errorf("notified %s after the start with delivery ID %s, want about 17.5 s and the same ID on all nodes", after, p.ID)
			}
		}

		tc.net.Heal()
		for _, n := range tc.nodes {
			waitFor(t, time.Minute, "the nodes form a cluster", func() bool { return isClosed(n.Ready()) })
		}
		waitFor(t, time.Minute, "the overlays are merged", tc.isSettled)
		time.Sleep(5 * time.Minute)
		if again := tc.receiver.notificationsFor("First", "firing"); len(again) != 3 {
			t.Errorf("the alert was notified again after the cluster formed: %+v", again[3:])
		}
		tc.post(`{"alertname":"First"}`, time.Now().Add(-time.Millisecond))
		time.Sleep(2 * time.Minute)
		if resolved := tc.receiver.notificationsFor("First", "resolved"); len(resolved) != 1 {
			t.Errorf("%d resolved notifications, want one: %+v", len(resolved), resolved)
		}
	})
}

// A node that has notified using its own configuration file joins a cluster with the same
// configuration, and repeats no notification.
func TestJoinAfterNotifyingWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPartitionedCluster(t, 2)
		first, late := tc.nodes[0], tc.nodes[1]
		first.opts.Settings.Cluster.Peers, first.opts.Settings.Raft.BootstrapExpect = nil, 0
		late.opts.Settings.Raft.BootstrapExpect = 0
		tc.start(first)
		waitFor(t, time.Minute, "the first node is ready", func() bool { return isClosed(first.Ready()) })
		tc.start(late)
		tc.post(`{"alertname":"Late"}`, time.Now().Add(time.Hour))
		time.Sleep(2 * time.Minute)
		if got := tc.receiver.notificationsFor("Late", "firing"); len(got) != 2 {
			t.Fatalf("notified %d times, want once by the cluster and once by the node outside it: %+v", len(got), got)
		}
		if w := late.do(http.MethodPost, "/-/reload", ""); w.Code != http.StatusOK {
			t.Errorf("reload without a cluster = %d %s, want 200", w.Code, w.Body)
		}
		tc.net.Heal()
		waitFor(t, time.Minute, "the second node joins", func() bool { return isClosed(late.Ready()) })
		waitFor(t, time.Minute, "the overlays are merged", tc.isSettled)
		time.Sleep(5 * time.Minute)
		if got := tc.receiver.notificationsFor("Late", "firing"); len(got) != 2 {
			t.Errorf("the alert was notified again after the node joined: %+v", got[2:])
		}
	})
}

// An Alertmanager's silences and notification log are in effect before there is a cluster, and stay
// in effect afterwards.
func TestAlertmanagerDataWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPartitionedCluster(t, 3)
		for _, n := range tc.nodes {
			writeAlertmanagerData(t, n.opts.Settings.DataDir, "Silenced", "Sent")
			tc.start(n)
		}
		names := []string{"Silenced", "Sent", "New"}
		for _, name := range names {
			tc.post(fmt.Sprintf(`{"alertname":%q}`, name), time.Now().Add(time.Hour))
		}
		expect := func(when string) {
			t.Helper()
			for i, want := range []int{0, 0, 3} {
				if got := tc.receiver.notificationsFor(names[i], "firing"); len(got) != want {
					t.Errorf("%s: %d notifications of %s, want %d", when, len(got), names[i], want)
				}
			}
		}
		time.Sleep(5 * time.Minute)
		expect("without a cluster")
		if w := tc.nodes[0].do(http.MethodGet, "/api/v2/silences", ""); !strings.Contains(w.Body.String(), `"id":"Silenced"`) {
			t.Errorf("the silence is not shown: %d %s", w.Code, w.Body)
		}
		tc.post(`{"alertname":"Sent","new":"yes"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		if got := tc.receiver.notificationsFor("Sent", "firing"); len(got) != 3 || len(got[0].Alerts) != 2 {
			t.Errorf("notifications after adding an alert to an imported group = %+v, want one per node, with both alerts", got)
		}
		tc.net.Heal()
		for _, n := range tc.nodes {
			waitFor(t, time.Minute, "the nodes form a cluster", func() bool { return isClosed(n.Ready()) })
		}
		waitFor(t, time.Minute, "the overlays are merged", tc.isSettled)
		time.Sleep(5 * time.Minute)
		for i, want := range []int{0, 3, 3} {
			if got := tc.receiver.notificationsFor(names[i], "firing"); len(got) != want {
				t.Errorf("with a cluster: %d notifications of %s, want %d", len(got), names[i], want)
			}
		}
	})
}
