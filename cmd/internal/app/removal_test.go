package app_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clustermembers "tocsin/cluster/members"
)

// remove removes a node from the cluster.
func (l *lab) remove(by, gone *labNode) {
	l.t.Helper()
	if _, err := by.Cluster().Members.ChangeMember(l.t.Context(), clustermembers.Change{Op: clustermembers.OpRemove, Node: gone.Cluster().ID()}); err != nil {
		l.t.Fatal(err)
	}
}

// A removed node that is still running leaves all notifications to the other nodes while it sees
// that they have a quorum. It sends when it reaches none of them.
func TestRemovedNodeIsQuiet(t *testing.T) {
	if testing.Short() {
		t.Skip("runs three nodes with TLS for 13 minutes")
	}
	synctest.Test(t, func(t *testing.T) {
		l := newLabWith(t, 3, withTLS)
		ends := time.Now().Add(time.Hour)
		l.post(`{"alertname":"Before"}`, ends)
		time.Sleep(time.Minute)
		leader, others := l.leader()
		gone := others[0]
		l.remove(leader, gone)
		time.Sleep(5 * time.Minute)
		l.post(`{"alertname":"After"}`, ends)
		(&lab{t: t, nodes: []*labNode{gone}}).post(`{"alertname":"Only"}`, ends)
		time.Sleep(5 * time.Minute)
		gone.wantReady(t, 0, false) // a load balancer should prefer the members
		for _, name := range []string{"Before", "After", "Only"} {
			if got := l.inbox.about(name, "firing"); len(got) != 1 {
				t.Errorf("%s was sent %d times: %+v", name, len(got), got)
			}
		}
		l.net.Split([]string{gone.ip}, []string{leader.ip, others[1].ip})
		time.Sleep(time.Minute)
		l.post(`{"alertname":"Alone"}`, ends)
		time.Sleep(time.Minute)
		gone.wantReady(t, 0, true) // it may be the only node left
		if got := l.inbox.about("Alone", "firing"); len(got) != 2 {
			t.Errorf("while the removed node was isolated, an alert was sent %d times, want by both sides: %+v", len(got), got)
		}
	})
}

// A node that was removed while it was down still finds itself in its own log. It learns of the
// removal from the other nodes, and reports it.
func TestNodeRemovedWhileDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabWith(t, 3, withTLS)
		leader, others := l.leader()
		gone := others[0]
		if err := gone.Close(context.Background()); err != nil {
			t.Fatal(err)
		}
		l.remove(leader, gone)
		time.Sleep(time.Minute)
		l.start(gone)
		time.Sleep(time.Minute)
		if w := gone.do(http.MethodGet, "/api/tocsin/v1/status", ""); !strings.Contains(w.Body.String(), `"state":"removed"`) || !strings.Contains(w.Body.String(), "was removed from the cluster") {
			t.Errorf("status: %s", w.Body)
		}
		l.post(`{"alertname":"After"}`, time.Now().Add(time.Hour))
		time.Sleep(2 * time.Minute)
		if got := l.inbox.about("After", "firing"); len(got) != 1 {
			t.Errorf("sent %d times: %+v", len(got), got)
		}
	})
}

// One request to the leaving node shrinks a cluster of two to one, without missed or repeated
// notifications.
func TestLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabWith(t, 2, withTLS)
		ends := time.Now().Add(time.Hour)
		l.post(`{"alertname":"Before"}`, ends)
		time.Sleep(time.Minute)
		leader, others := l.leader()
		w := leader.do(http.MethodPost, "/api/tocsin/v1/raft/leave", "")
		if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), "has left the cluster and is stopping") {
			t.Fatalf("leave: %d %s", w.Code, w.Body)
		}
		if !isClosed(leader.Left()) {
			t.Error("the node does not stop")
		}
		if err := leader.Close(context.Background()); err != nil {
			t.Error(err)
		}
		l.nodes = others
		l.post(`{"alertname":"After"}`, ends)
		time.Sleep(time.Minute)
		for _, name := range []string{"Before", "After"} {
			if got := l.inbox.about(name, "firing"); len(got) != 1 || strings.Contains(got[0].Reason, "without a quorum") {
				t.Errorf("%s was sent %d times: %+v", name, len(got), got)
			}
		}
		w = others[0].do(http.MethodPost, "/api/tocsin/v1/raft/leave?force=true", "")
		if w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), "is the only voter") || isClosed(others[0].Left()) {
			t.Errorf("the last one: %d %s", w.Code, w.Body)
		}
	})
}
