package app_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm"
)

// A refused change has one audit entry, with its outcome and reason.
func TestAuditOfRefusedChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		a, followers := tc.leader()
		live, dead := string(followers[0].Cluster().ID()), string(followers[1].Cluster().ID())
		tc.net.Split([]string{a.ip, followers[0].ip}, []string{followers[1].ip})
		waitFor(t, time.Minute, "a follower counts as dead", func() bool { return !a.Cluster().Peers.IsAlive(followers[1].Cluster().ID()) })
		entries := func(query string) []map[string]any {
			var out struct{ Audit []map[string]any }
			if w := a.do("GET", "/api/tocsin/v1/audit?"+query, ""); json.Unmarshal(w.Body.Bytes(), &out) != nil {
				t.Fatalf("GET audit = %d %s, want JSON", w.Code, w.Body)
			}
			return out.Audit
		}
		if w := a.do("DELETE", "/api/tocsin/v1/raft/peers/"+live, ""); w.Code != http.StatusUnprocessableEntity {
			t.Fatalf("removing the live follower = %d %s, want 422", w.Code, w.Body)
		}
		for _, query := range []string{"", "action=node", "action=node.remove"} {
			got := entries(query)
			if len(got) != 1 || got[0]["action"] != "node.remove" || got[0]["outcome"] != "refused" || got[0]["target"] != live ||
				!strings.Contains(fmt.Sprint(got[0]["detail"]), "not a quorum") {
				t.Errorf("audit query %q = %v, want one refused node.remove of the live follower", query, got)
			}
		}
		if w := a.do("DELETE", "/api/tocsin/v1/raft/peers/"+dead, ""); w.Code != http.StatusOK {
			t.Fatalf("removing the dead follower = %d %s, want 200", w.Code, w.Body)
		}
		got := entries("action=node.remove")
		if len(got) != 2 || got[0]["outcome"] != "ok" || got[0]["target"] != dead || got[1]["outcome"] != "refused" {
			t.Errorf("audit entries = %v, want the successful removal and then the refused one", got)
		}
		if got := entries("action=node.remove&limit=1"); len(got) != 1 || got[0]["target"] != dead {
			t.Errorf("audit entries with limit=1 = %v, want only the newest", got)
		}
	})
}

// A change gets its audit entry even if the client disconnects. A node that is slow to apply the
// Raft log must not log an error that claims the audit entry was lost.
func TestAuditSurvivesDisconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		tc := newTestClusterWith(t, 5, func(n *testNode) { n.opts.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		leader, followers := tc.leader()
		via := followers[0]
		remove := func(ctx context.Context, n *testNode) int {
			r := httptest.NewRequestWithContext(socketContext(ctx), "DELETE", "/api/tocsin/v1/raft/peers/"+string(n.Cluster().ID()), nil)
			w := httptest.NewRecorder()
			via.Handler().ServeHTTP(w, r)
			return w.Code
		}
		auditEntries := func() int {
			return strings.Count(leader.do("GET", "/api/tocsin/v1/audit?action=node.remove", "").Body.String(), `"outcome":"ok"`)
		}
		tc.net.Delay(via.ip, leader.ip, 200*time.Millisecond) // longer than the interval of waitFor
		ctx, disconnect := context.WithCancel(t.Context())
		var request sync.WaitGroup
		request.Go(func() { remove(ctx, followers[1]) })
		waitFor(t, 10*time.Second, "the node is removed", func() bool { return len(leader.Cluster().Raft.Voters()) == 4 })
		disconnect() // the leader's response is still in transit
		request.Wait()
		waitFor(t, 10*time.Second, "the change has an audit entry", func() bool { return auditEntries() == 1 })

		tc.net.Heal()
		stop := via.Machine().Observe(func(fsm.Change) { time.Sleep(20 * time.Second) })
		if code := remove(t.Context(), followers[2]); code != http.StatusOK || auditEntries() != 2 {
			t.Errorf("removal through a node that is behind = %d, want 200 and an audit entry", code)
		}
		stop()
		if strings.Contains(log.String(), "Failed to record action in the audit log") {
			t.Errorf("the log wrongly reports a lost audit entry:\n%s", log.String())
		}
	})
}
