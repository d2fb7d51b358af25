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
		l := newLab(t, 3)
		leader, others := l.leader()
		if leader == nil || len(others) != 2 {
			t.Fatal("three nodes are ready, and not one of them leads")
		}

		// I2: one notification, although all three nodes have the alert.
		l.post(`{"alertname":"Whole"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		if got := l.inbox.about("Whole", "firing"); len(got) != 1 {
			t.Fatalf("notified %d times with a quorum, want once: %+v", len(got), got)
		} else if want := l.firstID(); got[0].ID != want {
			t.Errorf("its delivery ID is %s, want %s", got[0].ID, want)
		}

		l.expireSilence(others[0])

		// Partition the leader from both followers. All nodes still reach the receiver.
		l.net.Split([]string{leader.ip}, []string{others[0].ip, others[1].ip})
		waitFor(t, 10*time.Second, "the majority elects a new leader", func() bool {
			return others[0].Cluster().Peers.Quorum().Held && others[1].Cluster().Peers.Quorum().Held && !leader.Cluster().Peers.Quorum().Held
		})
		if w := leader.do(http.MethodPost, "/api/tocsin/v1/tokens", `{"name":"ci","role":"viewer"}`); w.Code != http.StatusServiceUnavailable || w.Header().Get("Retry-After") == "" {
			t.Errorf("a write without a quorum got %d %s", w.Code, w.Body)
		}

		// I10: both sides notify a new alert, even the one without a quorum. I3: the duplicates
		// have the same delivery ID.
		l.post(`{"alertname":"Cut"}`, time.Now().Add(time.Hour))
		time.Sleep(2 * time.Minute)
		sent := l.inbox.about("Cut", "firing")
		if len(sent) != 2 || sent[0].ID == "" || sent[0].ID != sent[1].ID {
			t.Errorf("during the partition notified %d times, want once on either side, with one delivery ID: %+v", len(sent), sent)
		}

		// I18, I5: after the heal nothing is left over, and all states are equal.
		l.net.Heal()
		waitFor(t, time.Minute, "overlays are merged and states are equal", l.isSettled)

		// An alert that both sides notified is not notified again, and it is resolved once.
		time.Sleep(2 * time.Minute)
		if again := l.inbox.about("Cut", "firing"); len(again) != len(sent) {
			t.Errorf("after the heal it was notified again: %+v", again)
		}
		l.post(`{"alertname":"Cut"}`, time.Now().Add(-time.Millisecond))
		time.Sleep(2 * time.Minute)
		if got := l.inbox.about("Cut", "resolved"); len(got) != 1 {
			t.Errorf("its end was notified %d times: %+v", len(got), got)
		}
		if got := l.inbox.about("Whole", "firing"); len(got) != 1 {
			t.Errorf("an alert from before the partition was notified %d times: %+v", len(got), got)
		}
	})
}

// expireSilence expects a notification as soon as a silence is expired, not at the group's next
// tick.
func (l *lab) expireSilence(at *labNode) {
	l.t.Helper()
	made := at.do(http.MethodPost, "/api/v2/silences", strings.Replace(silenceJSON(), `"name":"a","value":"b"`, `"name":"alertname","value":"Quiet"`, 1))
	var silence struct{ SilenceID string }
	if err := json.Unmarshal(made.Body.Bytes(), &silence); err != nil {
		l.t.Fatalf("silence: %d %s", made.Code, made.Body)
	}
	l.post(`{"alertname":"Quiet"}`, time.Now().Add(time.Hour))
	time.Sleep(10 * time.Second)
	if got := l.inbox.about("Quiet", "firing"); len(got) != 0 {
		l.t.Errorf("notified in spite of a silence: %+v", got)
	}
	at.do(http.MethodDelete, "/api/v2/silence/"+silence.SilenceID, "")
	time.Sleep(5 * time.Second)
	if got := l.inbox.about("Quiet", "firing"); len(got) != 1 {
		l.t.Errorf("notified %d times five seconds after the silence was expired, want once: %+v", len(got), got)
	}
}

// firstID returns the delivery ID of the only notification so far.
func (l *lab) firstID() string {
	v := l.nodes[0].Machine().View()
	for e := range v.Entries() {
		return notify.DeliveryID(v.Cluster(), e.Key, 0, e.Must, nil)
	}
	return "none: the ledger is empty"
}
