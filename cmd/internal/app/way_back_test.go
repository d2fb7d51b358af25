package app_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/datadir"
)

// newMigratedNode returns a node that has yet to start on the data of an Alertmanager, which had the silence
// Silenced, and has notified Inherited. The node is one of the given number, but the others never start.
func newMigratedNode(t *testing.T, size int) (*testCluster, *testNode) {
	tc := newEmptyCluster(t)
	tc.receiver = newFakeReceiver(t, tc.net.Host("10.0.0.100"))
	t.Cleanup(tc.stop)
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte(testConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	n := tc.newNode(0, size, file)
	tc.nodes = append(tc.nodes, n)
	writeAlertmanagerData(t, n.opts.Settings.DataDir, "Silenced", "Inherited")
	time.Sleep(time.Second)
	return tc, n
}

func (n *testNode) readData(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(n.opts.Settings.DataDir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestAlertmanagersFilesStayCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc, n := newMigratedNode(t, 1)
		tc.start(n)
		tc.post(`{"alertname":"New"}`, time.Now().Add(time.Hour))
		time.Sleep(90 * time.Second)
		if log := n.readData(t, "nflog"); !strings.Contains(log, "New") {
			t.Errorf("after a minute, the log is %q, want the new group", log)
		}
		if w := n.do(http.MethodPost, "/api/v2/silences", strings.Replace(silenceJSON(), `"comment":"t"`, `"comment":"latest"`, 1)); w.Code != http.StatusOK {
			t.Fatal(w.Body)
		}
		tc.closeNode(n)
		if silences := n.readData(t, "silences"); !strings.Contains(silences, "latest") || !strings.Contains(silences, "Silenced") {
			t.Errorf("after the stop, the silences are %q, want the old one and the latest", silences)
		}
	})
}

// A cluster that doesn't form is a likely reason to go back. The price is one repeat, not one for each restart.
func TestNodeWithoutClusterUpdatesAlertmanagersFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc, n := newMigratedNode(t, 3)
		original := n.readData(t, "nflog")
		tc.start(n)
		time.Sleep(2 * time.Minute)
		if n.readData(t, "nflog") != original {
			t.Error("the node has replaced the log before it has notified")
		}
		names := []string{"First", "Second", "Third"}
		for i, name := range names {
			for _, name := range append([]string{"Inherited", "Silenced"}, names[:i+1]...) {
				tc.post(`{"alertname":"`+name+`"}`, time.Now().Add(time.Hour))
			}
			time.Sleep(2 * time.Minute)
			tc.reopen(n)
			if log := n.readData(t, "nflog"); !strings.Contains(log, name) {
				t.Errorf("the log is %q, want the group %s", log, name)
			}
		}
		for name, want := range map[string]int{"Silenced": 0, "Inherited": 1, "First": 1, "Second": 1, "Third": 1} {
			if got := len(tc.receiver.notificationsFor(name, "firing")); got != want {
				t.Errorf("%s was notified %d times, want %d", name, got, want)
			}
		}
	})
}

func TestNodeWithoutStateKeepsAlertmanagersFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc, n := newMigratedNode(t, 1)
		tc.start(n)
		time.Sleep(time.Minute)
		tc.closeNode(n)
		if _, err := datadir.SetAside(n.opts.Settings.DataDir, time.Now()); err != nil {
			t.Fatal(err)
		}
		n.opts.Settings.Cluster.Peers = []string{"10.0.0.2:9094", "10.0.0.3:9094"}
		tc.start(n)
		time.Sleep(2 * time.Minute)
		tc.closeNode(n)
		if silences := n.readData(t, "silences"); !strings.Contains(silences, "Silenced") {
			t.Errorf("the silences are %q, want the one that the node had before its reset", silences)
		}
	})
}
