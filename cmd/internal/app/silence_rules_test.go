package app_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

// silenceWithRule returns the JSON of a silence that starts now and has one annotation.
func silenceWithRule(alertname, name, value string, length time.Duration) string {
	return fmt.Sprintf(`{"matchers":[{"name":"alertname","value":%q,"isRegex":false}],"createdBy":"ann","comment":"x","startsAt":%q,"endsAt":%q,"annotations":{%q:%q}}`,
		alertname, time.Now().Format(time.RFC3339), time.Now().Add(length).Format(time.RFC3339), name, value)
}

func (n *testNode) postSilence(t *testing.T, body string) string {
	t.Helper()
	var created struct{ SilenceID string }
	if err := json.Unmarshal([]byte(n.mustDo(t, "POST", "/api/v2/silences", body)), &created); err != nil {
		t.Fatal(err)
	}
	return created.SilenceID
}

func (tc *testCluster) wantState(t *testing.T, id string, want model.SilenceState, when string) {
	t.Helper()
	for _, n := range tc.nodes {
		if s, ok := n.Machine().View().Silence(id); !ok || s.State(model.Millis(time.Now().UnixMilli())) != want {
			t.Fatalf("%s: %s has %+v, want it %v", when, n.ip, s, want)
		}
	}
}

// A recurring silence's window begins and ends without a quorum. Its next window is written after
// the partition heals.
func TestWindowWithoutQuorum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 3, func(*testNode) {})
		start := time.Now().UTC().Add(2 * time.Minute).Truncate(time.Minute)
		body := silenceWithRule("Disk", model.SilenceRepeat, start.Format("day 15:04"), time.Minute)
		id := tc.nodes[1].postSilence(t, body)
		time.Sleep(time.Second)
		tc.net.Split([]string{tc.nodes[0].ip}, []string{tc.nodes[1].ip, tc.nodes[2].ip})
		tc.net.Split([]string{tc.nodes[1].ip}, []string{tc.nodes[2].ip})
		time.Sleep(time.Until(start))
		tc.post(`{"alertname":"Disk"}`, start.Add(time.Hour))
		time.Sleep(time.Minute)
		if len(tc.receiver.notifications()) > 0 {
			t.Error("an alert was notified during the silence's window")
		}
		waitFor(t, 30*time.Second, "a notification after the window", func() bool { return len(tc.receiver.notifications()) > 0 })
		if w := tc.nodes[0].do("POST", "/api/v2/silences", silenceWithRule("A", model.SilenceRepeat, "FREQ=DAILY", time.Hour)); w.Code != http.StatusServiceUnavailable {
			t.Errorf("creating a recurring silence without a quorum = %d %s, want 503", w.Code, w.Body)
		}
		tc.net.Heal()
		time.Sleep(time.Minute)
		tc.wantState(t, id, model.SilencePending, "after the heal")
	})
}

// A user expires a silence on a partitioned node, and then the leader writes its next window. The
// user's change wins.
func TestWindowExpiredDuringPartition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 3, func(*testNode) {})
		leader, followers := tc.leader()
		id := followers[0].postSilence(t, silenceWithRule("Disk", model.SilenceRepeat, "FREQ=DAILY", 2*time.Minute))
		tc.net.Split([]string{followers[0].ip}, []string{leader.ip, followers[1].ip})
		time.Sleep(30 * time.Second)
		followers[0].mustDo(t, "DELETE", "/api/v2/silence/"+id, "")
		time.Sleep(2 * time.Minute)
		tc.net.Heal()
		time.Sleep(time.Minute)
		tc.wantState(t, id, model.SilenceExpired, "after the heal")
	})
}

func TestSilenceUntilResolved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 1, func(*testNode) {})
		id := tc.nodes[0].postSilence(t, silenceWithRule("Disk", model.SilenceUntil, model.UntilResolved, 24*time.Hour))
		tc.post(`{"alertname":"Other"}`, time.Now().Add(time.Hour))
		tc.post(`{"alertname":"Disk"}`, time.Now().Add(11*time.Minute))
		time.Sleep(15*time.Minute + 10*time.Second)
		tc.post(`{"alertname":"Disk"}`, time.Now().Add(5*time.Second))
		time.Sleep(10 * time.Minute)
		tc.wantState(t, id, model.SilenceActive, "less than 10 min after the alert last resolved")
		time.Sleep(40 * time.Second)
		tc.wantState(t, id, model.SilenceExpired, "more than 10 min after the alert last resolved")
		tc.post(`{"alertname":"Disk"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		if got := len(tc.receiver.notificationsFor("Disk", "firing")); got != 1 {
			t.Errorf("%d notifications, want 1", got)
		}
	})
}
