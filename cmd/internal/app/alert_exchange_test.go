package app_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// postTo posts an alert to one node only.
func (tc *testCluster) postTo(n *testNode, name string, starts, ends time.Time) {
	tc.t.Helper()
	body := fmt.Sprintf(`[{"labels":{"alertname":%q},"startsAt":%q,"endsAt":%q}]`, name,
		starts.Format(time.RFC3339Nano), ends.Format(time.RFC3339Nano))
	if w := n.do(http.MethodPost, "/api/v2/alerts", body); w.Code != http.StatusOK {
		tc.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
	}
}

// firingAlerts returns the sorted names of the alerts that fire on a node.
func (n *testNode) firingAlerts(t *testing.T) []string {
	t.Helper()
	w := n.do(http.MethodGet, "/api/v2/alerts", "")
	var list []struct{ Labels map[string]string }
	if err := json.Unmarshal(w.Body.Bytes(), &list); err != nil {
		t.Fatalf("decode the alerts: %v: %s", err, w.Body)
	}
	var out []string
	for _, a := range list {
		out = append(out, a.Labels["alertname"])
	}
	slices.Sort(out)
	return out
}

// An alert that is posted to only one node, whichever it is, is notified after group_wait.
func TestSourcesReachOneNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		for i := range 9 {
			name, began := fmt.Sprintf("One%d", i), time.Now()
			tc.postTo(tc.nodes[i%3], name, began, began.Add(time.Hour))
			waitFor(t, 100*time.Millisecond, "all nodes have the alert", func() bool {
				return !slices.ContainsFunc(tc.nodes, func(n *testNode) bool { return !slices.Contains(n.firingAlerts(t), name) })
			})
			time.Sleep(20 * time.Second)
			sent := tc.receiver.notificationsFor(name, "firing")
			if len(sent) != 1 {
				t.Fatalf("%s was notified %d times, want once: %+v", name, len(sent), sent)
			}
			if took := sent[0].At.Sub(began); took > 2500*time.Millisecond {
				t.Errorf("%s was notified after %s, want the group wait of 2 s", name, took)
			}
		}
	})
}

// If a source refreshes a short-lived alert on only one node, the alert keeps firing on all nodes.
// When the refreshes stop, one resolved notification is sent (I17).
func TestAlertRefreshedOnOneNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		began := time.Now()
		for range 10 {
			tc.postTo(tc.nodes[1], "Kept", began, time.Now().Add(12*time.Second))
			time.Sleep(10 * time.Second)
			for _, n := range tc.nodes {
				if got := n.firingAlerts(t); !slices.Equal(got, []string{"Kept"}) {
					t.Fatalf("after %s, the firing alerts on %s are %v, want [Kept]", time.Since(began), n.ip, got)
				}
			}
		}
		if got := tc.receiver.notificationsFor("Kept", "resolved"); len(got) != 0 {
			t.Fatalf("the alert was notified as resolved while it was firing: %+v", got)
		}
		time.Sleep(time.Minute)
		if f, r := tc.receiver.notificationsFor("Kept", "firing"), tc.receiver.notificationsFor("Kept", "resolved"); len(f) != 1 || len(r) != 1 {
			t.Errorf("notified %d times as firing and %d times as resolved, want once each", len(f), len(r))
		}
	})
}

// Within seconds after a partition heals, all nodes have the alerts of both sides. Neither side
// resolves an alert that was still being refreshed on the other side.
func TestAlertsAfterPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		a, b, c := tc.nodes[0], tc.nodes[1], tc.nodes[2]
		began := time.Now()
		refreshFor := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Second) {
				tc.postTo(a, "Kept", began, time.Now().Add(20*time.Second))
			}
		}
		refreshFor(time.Minute)
		tc.net.Split([]string{a.ip}, []string{b.ip, c.ip})
		tc.postTo(a, "Left", time.Now(), time.Now().Add(time.Hour))
		tc.postTo(b, "Right", time.Now(), time.Now().Add(time.Hour))
		refreshFor(10 * time.Second)
		tc.net.Heal()
		healed := time.Now()
		waitFor(t, 3*time.Second, "all nodes have all alerts", func() bool {
			return !slices.ContainsFunc(tc.nodes, func(n *testNode) bool {
				return !slices.Equal(n.firingAlerts(t), []string{"Kept", "Left", "Right"})
			})
		})
		t.Logf("all alerts are everywhere %s after the heal", time.Since(healed))
		refreshFor(2 * time.Minute)
		if got := tc.receiver.notificationsFor("Kept", "resolved"); len(got) != 0 {
			t.Errorf("alert Kept was notified as resolved while it was firing: %+v", got)
		}
		for _, name := range []string{"Kept", "Left", "Right"} {
			if got := tc.receiver.notificationsFor(name, "firing"); len(got) != 1 {
				t.Errorf("%s was notified %d times, want once: %+v", name, len(got), got)
			}
		}
	})
}

// A node that restarts empty gets the alerts of the other nodes before it notifies.
func TestFreshNodeGetsAlerts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		for i := range 20 {
			tc.postTo(tc.nodes[0], fmt.Sprintf("Old%d", i), time.Now(), time.Now().Add(time.Hour))
		}
		time.Sleep(10 * time.Second)
		last := tc.nodes[2]
		if err := last.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		last.Node = nil
		last.opts.Settings.DataDir = t.TempDir()
		time.Sleep(10 * time.Second)
		tc.start(last)
		waitFor(t, 20*time.Second, "the node has the alerts", func() bool { return len(last.firingAlerts(t)) == 20 })
		time.Sleep(70 * time.Second)
		for i := range 20 {
			name := fmt.Sprintf("Old%d", i)
			if f, r := tc.receiver.notificationsFor(name, "firing"), tc.receiver.notificationsFor(name, "resolved"); len(f) != 1 || len(r) != 0 {
				t.Errorf("%s was notified %d times as firing and %d times as resolved, want 1 and 0", name, len(f), len(r))
			}
		}
	})
}
