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
		l := newLab(t, 3)
		a := l.nodes[0]
		leader := string(a.Cluster().Status().Cluster.Leader.ID)
		entries := func(query string) []map[string]any {
			var out struct{ Audit []map[string]any }
			if w := a.do("GET", "/api/tocsin/v1/audit?"+query, ""); json.Unmarshal(w.Body.Bytes(), &out) != nil {
				t.Fatalf("%d %s", w.Code, w.Body)
			}
			return out.Audit
		}
		if w := a.do("POST", "/api/tocsin/v1/raft/peers/"+leader+"/demote", "{}"); w.Code != http.StatusUnprocessableEntity {
			t.Fatalf("demoting the leader: %d %s", w.Code, w.Body)
		}
		for _, query := range []string{"", "action=node", "action=node.demote"} {
			got := entries(query)
			if len(got) != 1 || got[0]["action"] != "node.demote" || got[0]["outcome"] != "refused" || got[0]["target"] != leader ||
				!strings.Contains(fmt.Sprint(got[0]["detail"]), "transfer-leadership") {
				t.Errorf("%q: %v", query, got)
			}
		}
		var other string
		for _, n := range l.nodes {
			if id := string(n.Cluster().ID()); id != leader {
				other = id
			}
		}
		if w := a.do("POST", "/api/tocsin/v1/raft/peers/"+other+"/demote", "{}"); w.Code != http.StatusOK {
			t.Fatalf("demoting another: %d %s", w.Code, w.Body)
		}
		got := entries("action=node.demote")
		if len(got) != 2 || got[0]["outcome"] != "ok" || got[0]["target"] != other || got[1]["outcome"] != "refused" {
			t.Errorf("newest first: %v", got)
		}
		if got := entries("action=node.demote&limit=1"); len(got) != 1 || got[0]["target"] != other {
			t.Errorf("a page of one: %v", got)
		}
	})
}

// A change gets its audit entry even if the client disconnects. A node that is behind does not log
// that the entry is missing.
func TestAuditSurvivesDisconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		l := newLabWith(t, 3, func(n *labNode) { n.opts.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		leader, others := l.leader()
		asked, other := others[0], others[1]
		change := func(ctx context.Context, verb string) int {
			r := httptest.NewRequestWithContext(ctx, "POST", "/api/tocsin/v1/raft/peers/"+string(other.Cluster().ID())+"/"+verb, strings.NewReader("{}"))
			r.RemoteAddr, r.Host = "127.0.0.1:4242", "localhost"
			r.Header.Set("Content-Type", "application/json")
			w := httptest.NewRecorder()
			asked.Handler().ServeHTTP(w, r)
			return w.Code
		}
		has := func(action string) bool {
			return strings.Contains(leader.do("GET", "/api/tocsin/v1/audit?action="+action, "").Body.String(), `"outcome":"ok"`)
		}
		l.net.Delay(asked.ip, leader.ip, 100*time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 350*time.Millisecond) // one round trip to catch up, and most of the next
		defer cancel()
		change(ctx, "demote")
		waitFor(t, 10*time.Second, "the node is demoted", func() bool { return leader.Cluster().Status().Cluster.Quorum.Voters == 2 })
		waitFor(t, 10*time.Second, "the change has an audit entry", func() bool { return has("node.demote") })

		l.net.Heal()
		stop := asked.Machine().Observe(func(fsm.Change) { time.Sleep(20 * time.Second) })
		if code := change(t.Context(), "promote"); code != http.StatusOK || !has("node.promote") {
			t.Errorf("request to a node that is behind: %d", code)
		}
		stop()
		if strings.Contains(log.String(), "Failed to record action in the audit log") {
			t.Errorf("log:\n%s", log.String())
		}
	})
}
