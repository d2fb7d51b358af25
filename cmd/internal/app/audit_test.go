package app_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm"
)

// A refused change has one audit entry, with its outcome and reason.
func TestAuditOfRefusedChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		a := tc.nodes[0]
		leader := string(a.Cluster().Status().Cluster.Leader.ID)
		entries := func(query string) []map[string]any {
			var out struct{ Audit []map[string]any }
			if w := a.do("GET", "/api/tocsin/v1/audit?"+query, ""); json.Unmarshal(w.Body.Bytes(), &out) != nil {
				t.Fatalf("GET audit = %d %s, want JSON", w.Code, w.Body)
			}
			return out.Audit
		}
		if w := a.do("POST", "/api/tocsin/v1/raft/peers/"+leader+"/demote", "{}"); w.Code != http.StatusUnprocessableEntity {
			t.Fatalf("demoting the leader = %d %s, want 422", w.Code, w.Body)
		}
		for _, query := range []string{"", "action=node", "action=node.demote"} {
			got := entries(query)
			if len(got) != 1 || got[0]["action"] != "node.demote" || got[0]["outcome"] != "refused" || got[0]["target"] != leader ||
				!strings.Contains(fmt.Sprint(got[0]["detail"]), "transfer-leadership") {
				t.Errorf("audit query %q = %v, want one refused node.demote of the leader", query, got)
			}
		}
		var follower string
		for _, n := range tc.nodes {
			if id := string(n.Cluster().ID()); id != leader {
				follower = id
			}
		}
		if w := a.do("POST", "/api/tocsin/v1/raft/peers/"+follower+"/demote", "{}"); w.Code != http.StatusOK {
			t.Fatalf("demoting a follower = %d %s, want 200", w.Code, w.Body)
		}
		got := entries("action=node.demote")
		if len(got) != 2 || got[0]["outcome"] != "ok" || got[0]["target"] != follower || got[1]["outcome"] != "refused" {
			t.Errorf("audit entries = %v, want the successful demotion and then the refused one", got)
		}
		if got := entries("action=node.demote&limit=1"); len(got) != 1 || got[0]["target"] != follower {
			t.Errorf("audit entries with limit=1 = %v, want only the newest", got)
		}
	})
}

// A change gets its audit entry even if the client disconnects. A node that is slow to apply the
// Raft log must not log an error that claims the audit entry was lost.
func TestAuditSurvivesDisconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		tc := newTestClusterWith(t, 3, func(n *testNode) { n.opts.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		leader, followers := tc.leader()
		via, follower := followers[0], followers[1]
		change := func(ctx context.Context, verb string) int {
			r := httptest.NewRequestWithContext(socketContext(ctx), "POST", "/api/tocsin/v1/raft/peers/"+string(follower.Cluster().ID())+"/"+verb, strings.NewReader("{}"))
			r.Header.Set("Content-Type", "application/json")
			w := httptest.NewRecorder()
			via.Handler().ServeHTTP(w, r)
			return w.Code
		}
		hasAuditEntry := func(action string) bool {
			return strings.Contains(leader.do("GET", "/api/tocsin/v1/audit?action="+action, "").Body.String(), `"outcome":"ok"`)
		}
		tc.net.Delay(via.ip, leader.ip, 100*time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 350*time.Millisecond) // one round trip to catch up, and most of the next
		defer cancel()
		change(ctx, "demote")
		waitFor(t, 10*time.Second, "the node is demoted", func() bool { return leader.Cluster().Status().Cluster.Quorum.Voters == 2 })
		waitFor(t, 10*time.Second, "the change has an audit entry", func() bool { return hasAuditEntry("node.demote") })

		tc.net.Heal()
		stop := via.Machine().Observe(func(fsm.Change) { time.Sleep(20 * time.Second) })
		if code := change(t.Context(), "promote"); code != http.StatusOK || !hasAuditEntry("node.promote") {
			t.Errorf("promotion through a node that is behind = %d, want 200 and an audit entry", code)
		}
		stop()
		if strings.Contains(log.String(), "Failed to record action in the audit log") {
			t.Errorf("the log wrongly reports a lost audit entry:\n%s", log.String())
		}
	})
}
