package app_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/alertmanager/nflog/nflogpb"
	"github.com/prometheus/alertmanager/silence/silencepb"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/lifecycle"
	"tocsin/dispatcher/alert"
)

// writeAlertmanagerData writes an Alertmanager's data files to dir. They contain a silence for the
// alert silencedName, and a notification log entry for each of notifiedNames.
func writeAlertmanagerData(t *testing.T, dir, silencedName string, notifiedNames ...string) {
	t.Helper()
	now, later := timestamppb.New(time.Now()), timestamppb.New(time.Now().Add(5*time.Hour))
	write := func(name string, records ...proto.Message) {
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		for _, r := range records {
			if _, err := protodelim.MarshalTo(f, r); err != nil {
				t.Fatal(err)
			}
		}
	}
	write("silences", &silencepb.MeshSilence{Silence: &silencepb.Silence{
		Id: silencedName, Matchers: []*silencepb.Matcher{{Name: "alertname", Pattern: silencedName}}, StartsAt: now, EndsAt: later, UpdatedAt: now,
	}})
	var logEntries []proto.Message
	for _, name := range notifiedNames {
		logEntries = append(logEntries, &nflogpb.MeshEntry{ExpiresAt: later, Entry: &nflogpb.Entry{
			GroupKey:  []byte(`{}:{alertname="` + name + `"}`),
			Receiver:  &nflogpb.Receiver{GroupName: "team", Integration: "webhook"},
			Timestamp: now, FiringAlerts: []uint64{uint64(alert.NewLabels(map[string]string{"alertname": name}).ImportedHash())},
		}})
	}
	write("nflog", logEntries...)
}

// Three nodes form a cluster, each on the data directory of a different Alertmanager. The cluster
// gets the data of all three.
func TestNewClusterImportsAllDirectories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nameByNode := map[string]string{"node1": "One", "node2": "Two", "node3": "Three"}
		tc := newTestClusterWith(t, 3, func(n *testNode) {
			name := nameByNode[n.opts.Settings.Cluster.PeerName]
			writeAlertmanagerData(t, n.opts.Settings.DataDir, "Silenced"+name, "All", "Only"+name)
		})
		waitFor(t, time.Minute, "all nodes have the data of all directories", func() bool {
			return !slices.ContainsFunc(tc.nodes, func(n *testNode) bool {
				entries := 0
				for range n.Machine().View().Entries() {
					entries++
				}
				return n.Machine().View().SilenceCount() != 3 || entries != 4
			})
		})
		for _, name := range []string{"All", "OnlyOne", "OnlyTwo", "OnlyThree", "SilencedOne", "SilencedTwo", "SilencedThree", "New"} {
			tc.post(`{"alertname":"`+name+`"}`, time.Now().Add(time.Hour))
		}
		time.Sleep(5 * time.Minute)
		for _, name := range []string{"All", "OnlyOne", "OnlyTwo", "OnlyThree", "SilencedOne", "SilencedTwo", "SilencedThree"} {
			if got := tc.receiver.notificationsFor(name, "firing"); len(got) != 0 {
				t.Errorf("%s was notified, although it is silenced or Alertmanager had already notified it: %+v", name, got)
			}
		}
		if got := tc.receiver.notificationsFor("New", "firing"); len(got) != 1 {
			t.Errorf("a new alert was notified %d times, want once", len(got))
		}
		// Receivers that Alertmanager notified get the resolved notification.
		tc.post(`{"alertname":"OnlyTwo"}`, time.Now().Add(-time.Millisecond))
		time.Sleep(2 * time.Minute)
		if got := tc.receiver.notificationsFor("OnlyTwo", "resolved"); len(got) != 1 {
			t.Errorf("got %d resolved notifications, want 1", len(got))
		}
	})
}

// In a rolling update, the first node has no cluster. It honors the silences of the remaining
// Alertmanager as they change, and later passes them to the cluster.
func TestRollingUpdateFromAlertmanager(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newEmptyCluster(t)
		tc.receiver = newFakeReceiver(t, tc.net.Host("10.0.0.100"))
		t.Cleanup(tc.stop)
		file := filepath.Join(t.TempDir(), "alertmanager.yml")
		if err := os.WriteFile(file, []byte(testConfig), 0o600); err != nil {
			t.Fatal(err)
		}
		listen := func(host *clustertest.Host) net.Listener {
			l, err := host.Listen(9093)
			if err != nil {
				t.Fatal(err)
			}
			return l
		}
		start := func(i int) *testNode {
			n := tc.newNode(i, 3, file)
			n.opts.Settings.Raft.BootstrapExpect = 0
			n.opts.Overrides.Listeners = []net.Listener{listen(n.host)}
			tc.nodes = append(tc.nodes, n)
			tc.start(n)
			return n
		}
		silence := func(name string, duration time.Duration) string {
			return fmt.Sprintf(`{"id":%[1]q,"matchers":[{"name":"alertname","value":%[1]q}],"startsAt":%[2]q,"updatedAt":%[2]q,"endsAt":%[3]q}`,
				name, time.Now().Format(time.RFC3339), time.Now().Add(duration).Format(time.RFC3339))
		}
		wantNotified := func(name string, want int) {
			t.Helper()
			if got := len(tc.receiver.notificationsFor(name, "firing")); got != want {
				t.Errorf("%s was notified %d times, want %d", name, got, want)
			}
		}

		var silences atomic.Value
		silences.Store(silence("Kept", time.Hour) + "," + silence("Expired", time.Hour))
		api := http.NewServeMux()
		api.HandleFunc("/api/v2/status", func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `{"cluster":{"name":"a","peers":[{"name":"a","address":"10.0.0.1:9094"}]}}`)
		})
		api.HandleFunc("/api/v2/silences", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "[%s]", silences.Load()) })
		alertmanager := &http.Server{Handler: api}
		go alertmanager.Serve(listen(tc.net.Host("10.0.0.1")))
		defer alertmanager.Close()

		first := start(2)
		tc.post(`{"alertname":"Kept"}`, time.Now().Add(time.Hour))
		tc.post(`{"alertname":"Expired"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		if w := first.do(http.MethodGet, "/-/ready", ""); w.Code != http.StatusOK {
			t.Errorf("the first node is not ready: %s", w.Body)
		}
		wantNotified("Expired", 0)
		silences.Store(silence("Expired", 0))
		time.Sleep(time.Minute)
		wantNotified("Expired", 1)

		second := start(1)
		waitFor(t, time.Minute, "two nodes form a cluster", func() bool { return isClosed(first.Ready()) && isClosed(second.Ready()) })
		silences.Store(silence("Late", time.Hour))
		time.Sleep(5 * time.Second)
		alertmanager.Close()
		last := start(0)
		waitFor(t, time.Minute, "the last node has all silences", func() bool { return last.Machine().View().SilenceCount() == 3 })
		time.Sleep(time.Minute)
		wantNotified("Kept", 0)
		wantNotified("Expired", 1)
	})
}

// serveGossipState answers each connection as an Alertmanager without data does.
func serveGossipState(l net.Listener) {
	const emptyState = "\x06\x80" // memberlist's type for a state, and an empty MessagePack map
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			conn.Read(make([]byte, 4096))
			io.WriteString(conn, emptyState)
		}()
	}
}

// The last Alertmanager still has a silence that Tocsin has expired, and switches long after the retention.
func TestSlowMigrationRevivesNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const id, retention = "11111111-2222-4333-8444-555555555555", 3 * time.Minute
		tc, first := newMigratedNode(t, 3)
		second, last := tc.newNode(1, 3, first.opts.Settings.ConfigFile), tc.newNode(2, 3, first.opts.Settings.ConfigFile)
		for _, n := range []*testNode{first, second, last} {
			writeAlertmanagerData(t, n.opts.Settings.DataDir, id)
			n.opts.Settings.Retention, n.opts.Settings.Raft.BootstrapExpect = retention, 0
		}
		alertmanager, err := last.host.Listen(9094)
		if err != nil {
			t.Fatal(err)
		}
		defer alertmanager.Close()
		go serveGossipState(alertmanager)
		tc.nodes = append(tc.nodes, second)
		tc.start(first)
		tc.start(second)
		waitFor(t, time.Minute, "the cluster has the silence", func() bool { return first.Machine().View().SilenceCount() == 1 })
		if w := first.do(http.MethodDelete, "/api/v2/silence/"+id, ""); w.Code != http.StatusOK {
			t.Fatal(w.Body)
		}
		time.Sleep(2 * retention)
		alertmanager.Close()
		time.Sleep(retention / 2)

		tc.nodes = append(tc.nodes, last)
		tc.start(last)
		waitFor(t, time.Minute, "the last node has joined", func() bool { return isClosed(last.Ready()) })
		tc.post(`{"alertname":"`+id+`"}`, time.Now().Add(time.Hour))
		waitFor(t, time.Minute, "the alert is notified", func() bool { return len(tc.receiver.notificationsFor(id, "firing")) > 0 })
		waitFor(t, 2*retention, "the cluster deletes the silence", func() bool { return first.Machine().View().SilenceCount() == 0 })
	})
}

// A node that has yet to import Alertmanager's data does not move. It does once its cluster has the data.
func TestNoMoveDuringAnImportFromAlertmanager(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newLoneNodes(t, 3)
		n, partner, target := tc.nodes[0], tc.nodes[1], tc.nodes[2]
		tc.mustJoin(partner, joinAt(n.ip))
		tc.awaitOneCluster(n, partner)
		awaitNoQuorum := func() {
			waitFor(t, time.Minute, "the quorum is lost", func() bool { return n.Cluster().Raft.WithoutQuorumFor() > lifecycle.ElectionDelay })
		}
		tc.net.Split([]string{n.ip}, []string{partner.ip})
		writeAlertmanagerData(t, n.opts.Settings.DataDir, "Silenced")
		tc.reopen(n)
		awaitNoQuorum()
		if result, refusal := n.askToJoin(joinAt(target.ip)); !strings.Contains(refusal, "still importing Alertmanager's data") || isClosed(n.Restart()) {
			t.Fatalf("join = %+v, %q; want a refusal because of the import", result, refusal)
		}

		tc.net.Heal()
		waitFor(t, time.Minute, "the cluster has the silence", func() bool { return n.Machine().View().SilenceCount() == 1 })
		tc.net.Split([]string{n.ip}, []string{partner.ip})
		awaitNoQuorum()
		if imported := tc.mustJoin(n, joinAt(target.ip)); imported.Silences != 1 {
			t.Errorf("the move imported %+v, want one silence", imported)
		}
	})
}
