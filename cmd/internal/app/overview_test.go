package app_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/notify"
)

// TestElectionNotificationPartitionAndHeal checks the main invariants on three whole nodes.
func TestElectionNotificationPartitionAndHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		leader, followers := tc.leader()
		if leader == nil || len(followers) != 2 {
			t.Fatal("three nodes are ready, but none is the leader")
		}

		// I2: one notification, although all three nodes have the alert.
		tc.post(`{"alertname":"Whole"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		if got := tc.receiver.notificationsFor("Whole", "firing"); len(got) != 1 {
			t.Fatalf("notified %d times with a quorum, want once: %+v", len(got), got)
		} else if want := tc.firstDeliveryID(); got[0].ID != want {
			t.Errorf("delivery ID = %s, want %s", got[0].ID, want)
		}

		tc.checkNotifiesAfterSilenceExpires(followers[0])

		// Partition the leader from both followers. All nodes still reach the receiver.
		tc.net.Split([]string{leader.ip}, []string{followers[0].ip, followers[1].ip})
		waitFor(t, 10*time.Second, "the majority elects a new leader", func() bool {
			return followers[0].Cluster().Peers.Quorum().Held && followers[1].Cluster().Peers.Quorum().Held && !leader.Cluster().Peers.Quorum().Held
		})
		if w := leader.do(http.MethodPost, "/api/tocsin/v1/tokens", `{"name":"ci","role":"viewer"}`); w.Code != http.StatusServiceUnavailable || w.Header().Get("Retry-After") == "" {
			t.Errorf("write without a quorum = %d %s, want 503 with Retry-After", w.Code, w.Body)
		}

		// I10: both sides notify a new alert, even the one without a quorum. I3: the duplicates
		// have the same delivery ID.
		tc.post(`{"alertname":"Cut"}`, time.Now().Add(time.Hour))
		time.Sleep(2 * time.Minute)
		sent := tc.receiver.notificationsFor("Cut", "firing")
		if len(sent) != 2 || sent[0].ID == "" || sent[0].ID != sent[1].ID {
			t.Errorf("during the partition notified %d times, want once on either side, with one delivery ID: %+v", len(sent), sent)
		}

		// I18, I5: after the heal no overlay or claim remains, and all states are equal.
		tc.net.Heal()
		waitFor(t, time.Minute, "overlays are merged and states are equal", tc.isSettled)

		// An alert that both sides notified is not notified again, and it is resolved once.
		time.Sleep(2 * time.Minute)
		if again := tc.receiver.notificationsFor("Cut", "firing"); len(again) != len(sent) {
			t.Errorf("the alert was notified again after the heal: %+v", again)
		}
		tc.post(`{"alertname":"Cut"}`, time.Now().Add(-time.Millisecond))
		time.Sleep(2 * time.Minute)
		if got := tc.receiver.notificationsFor("Cut", "resolved"); len(got) != 1 {
			t.Errorf("got %d resolved notifications, want 1: %+v", len(got), got)
		}
		if got := tc.receiver.notificationsFor("Whole", "firing"); len(got) != 1 {
			t.Errorf("an alert from before the partition was notified %d times, want once: %+v", len(got), got)
		}
	})
}

// checkNotifiesAfterSilenceExpires checks that a silenced alert is notified at its group's next tick
// after the silence is expired.
func (tc *testCluster) checkNotifiesAfterSilenceExpires(n *testNode) {
	tc.t.Helper()
	created := n.do(http.MethodPost, "/api/v2/silences", strings.Replace(silenceJSON(), `"name":"a","value":"b"`, `"name":"alertname","value":"Quiet"`, 1))
	var silence struct{ SilenceID string }
	if err := json.Unmarshal(created.Body.Bytes(), &silence); err != nil {
		tc.t.Fatalf("POST silences = %d %s, want a silence ID", created.Code, created.Body)
	}
	tc.post(`{"alertname":"Quiet"}`, time.Now().Add(time.Hour))
	time.Sleep(10 * time.Second)
	if got := tc.receiver.notificationsFor("Quiet", "firing"); len(got) != 0 {
		tc.t.Errorf("notified in spite of a silence: %+v", got)
	}
	n.do(http.MethodDelete, "/api/v2/silence/"+silence.SilenceID, "")
	time.Sleep(time.Minute)
	if got := tc.receiver.notificationsFor("Quiet", "firing"); len(got) != 1 {
		tc.t.Errorf("notified %d times a minute after the silence was expired, want once: %+v", len(got), got)
	}
}

// firstDeliveryID returns the delivery ID of the only notification so far.
func (tc *testCluster) firstDeliveryID() string {
	v := tc.nodes[0].Machine().View()
	for e := range v.Entries() {
		return notify.DeliveryID(v.Cluster(), e.Key, 0, e.Must, nil)
	}
	return "none: the ledger is empty"
}
