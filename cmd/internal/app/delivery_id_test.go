package app_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// I3: each incident has its own delivery IDs, which all sides of a partition share.
func TestRecurringIncidentHasNewDeliveryIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 3, func(n *testNode) { n.opts.Settings.Retention = time.Minute })
		// Two Prometheus replicas reach different nodes. They disagree even about the day on which the
		// alert started, and they post the same start for every incident.
		midnight := time.Now().Truncate(24 * time.Hour)
		starts := []time.Time{midnight.Add(-time.Second), midnight, midnight}
		var used []string
		notify := func(when string, validFor time.Duration, copies int) {
			t.Helper()
			before := len(tc.receiver.notifications())
			tc.postWithStarts(starts, time.Now().Add(validFor))
			time.Sleep(time.Minute)
			var ids []string
			for _, n := range tc.receiver.notifications()[before:] {
				ids = append(ids, n.ID)
			}
			if len(ids) != copies || !slices.Equal(ids, slices.Repeat(ids[:1], copies)) {
				t.Fatalf("%s: delivery IDs = %q, want %d equal ones", when, ids, copies)
			}
			if slices.Contains(used, ids[0]) {
				t.Errorf("%s: delivery ID %s was used before", when, ids[0])
			}
			used = append(used, ids[0])
		}
		incident := func(when string, copies int) {
			t.Helper()
			notify("firing "+when, time.Hour, copies)
			notify("resolved "+when, 0, copies)
		}
		awaitRetention := func() {
			t.Helper()
			waitFor(t, 3*time.Minute, "all ledgers are empty", func() bool { return !slices.ContainsFunc(tc.nodes, hasEntries) })
		}

		incident("at first", 1)
		awaitRetention()
		_, followers := tc.leader()
		tc.partition(followers[0], tc.nodes)
		incident("on both sides, after the retention", 2)
		tc.isolate()
		for range 3 {
			incident("on isolated nodes", 3)
		}
		tc.net.Heal()
		waitFor(t, time.Minute, "overlays are merged", tc.isSettled)
		awaitRetention()
		incident("after the partition and the retention", 1)
	})
}

// postWithStarts posts one alert to all nodes, with the start time starts[i] for node i.
func (tc *testCluster) postWithStarts(starts []time.Time, ends time.Time) {
	tc.t.Helper()
	for i, n := range tc.nodes {
		body := fmt.Sprintf(`[{"labels":{"alertname":"BackupFailed"},"startsAt":%q,"endsAt":%q}]`,
			starts[i].Format(time.RFC3339Nano), ends.Format(time.RFC3339Nano))
		if w := n.do(http.MethodPost, "/api/v2/alerts", body); w.Code != http.StatusOK {
			tc.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
		}
	}
}

func hasEntries(n *testNode) bool { return len(slices.Collect(n.Machine().View().Entries())) > 0 }
