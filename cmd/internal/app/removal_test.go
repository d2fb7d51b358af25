package app_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// remove asks the node via to remove the node removed from the cluster.
func (tc *testCluster) remove(via, removed *testNode) {
	tc.t.Helper()
	if _, err := via.Cluster().Members.Remove(tc.t.Context(), removed.Cluster().ID(), false); err != nil {
		tc.t.Fatal(err)
	}
}

// A removed node that is still running leaves all notifications to the other nodes while it sees
// that they have a quorum. It sends notifications itself only when it can reach none of them.
func TestRemovedNodeIsQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		ends := time.Now().Add(time.Hour)
		tc.post(`{"alertname":"Before"}`, ends)
		time.Sleep(time.Minute)
		leader, followers := tc.leader()
		removed := followers[0]
		tc.remove(leader, removed)
		time.Sleep(5 * time.Minute)
		tc.post(`{"alertname":"After"}`, ends)
		(&testCluster{t: t, nodes: []*testNode{removed}}).post(`{"alertname":"Only"}`, ends)
		time.Sleep(5 * time.Minute)
		removed.wantReady(t, 0, false) // a load balancer should prefer the members
		for _, name := range []string{"Before", "After", "Only"} {
			if got := tc.receiver.notificationsFor(name, "firing"); len(got) != 1 {
				t.Errorf("%s was notified %d times, want once: %+v", name, len(got), got)
			}
		}
		tc.net.Split([]string{removed.ip}, []string{leader.ip, followers[1].ip})
		time.Sleep(time.Minute)
		tc.post(`{"alertname":"Alone"}`, ends)
		time.Sleep(time.Minute)
		removed.wantReady(t, 0, true) // it may be the only node left
		if got := tc.receiver.notificationsFor("Alone", "firing"); len(got) != 2 {
			t.Errorf("while the removed node was isolated, an alert was sent %d times, want by both sides: %+v", len(got), got)
		}
	})
}

// A node that was removed while it was down still finds itself in its own log. It learns of the
// removal from the other nodes, and reports it.
func TestNodeRemovedWhileDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		leader, followers := tc.leader()
		removed := followers[0]
		if err := removed.Close(context.Background()); err != nil {
			t.Fatal(err)
		}
		tc.remove(leader, removed)
		time.Sleep(time.Minute)
		tc.start(removed)
		time.Sleep(time.Minute)
		if w := removed.do(http.MethodGet, "/api/tocsin/v1/status", ""); !strings.Contains(w.Body.String(), `"state":"removed"`) || !strings.Contains(w.Body.String(), "was removed from the cluster") {
			t.Errorf("status = %s, want it to report the removal", w.Body)
		}
		tc.post(`{"alertname":"After"}`, time.Now().Add(time.Hour))
		time.Sleep(2 * time.Minute)
		if got := tc.receiver.notificationsFor("After", "firing"); len(got) != 1 {
			t.Errorf("the alert was notified %d times, want once: %+v", len(got), got)
		}
	})
}

// One request to the leaving node shrinks a cluster of two to one, without missed or repeated
// notifications.
func TestLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		ends := time.Now().Add(time.Hour)
		tc.post(`{"alertname":"Before"}`, ends)
		time.Sleep(time.Minute)
		leader, followers := tc.leader()
		w := leader.do(http.MethodPost, "/api/tocsin/v1/raft/leave", "")
		if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), "has left the cluster and is stopping") {
			t.Fatalf("POST leave = %d %s, want 200", w.Code, w.Body)
		}
		if !isClosed(leader.Left()) {
			t.Error("Left is not closed after the node has left")
		}
		if err := leader.Close(context.Background()); err != nil {
			t.Error(err)
		}
		tc.nodes = followers
		tc.post(`{"alertname":"After"}`, ends)
		time.Sleep(time.Minute)
		for _, name := range []string{"Before", "After"} {
			if got := tc.receiver.notificationsFor(name, "firing"); len(got) != 1 || strings.Contains(got[0].Reason, "without a quorum") {
				t.Errorf("%s was notified %d times, want once and with a quorum: %+v", name, len(got), got)
			}
		}
		w = followers[0].do(http.MethodPost, "/api/tocsin/v1/raft/leave?force=true", "")
		if w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), "is the only voter") || isClosed(followers[0].Left()) {
			t.Errorf("POST leave on the last voter = %d %s, want 422 (left: %t)", w.Code, w.Body, isClosed(followers[0].Left()))
		}
	})
}
