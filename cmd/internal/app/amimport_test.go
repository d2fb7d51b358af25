package app_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/alertmanager/nflog/nflogpb"
	"github.com/prometheus/alertmanager/silence/silencepb"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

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
