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

// ruledSilence returns the JSON of a silence that starts now and has one annotation.
func ruledSilence(alertname, name, value string, length time.Duration) string {
	return fmt.Sprintf(`{"matchers":[{"name":"alertname","value":%q,"isRegex":false}],"createdBy":"ann","comment":"x","startsAt":%q,"endsAt":%q,"annotations":{%q:%q}}`,
		alertname, time.Now().Format(time.RFC3339), time.Now().Add(length).Format(time.RFC3339), name, value)
}

func (n *labNode) addRuled(t *testing.T, body string) string {
	t.Helper()
	var made struct{ SilenceID string }
	if err := json.Unmarshal([]byte(n.mustDo(t, "POST", "/api/v2/silences", body)), &made); err != nil {
		t.Fatal(err)
	}
	return made.SilenceID
}

func (l *lab) wantState(t *testing.T, id string, want model.SilenceState, when string) {
	t.Helper()
	for _, n := range l.nodes {
		if s, ok := n.Machine().View().Silence(id); !ok || s.State(model.Millis(time.Now().UnixMilli())) != want {
			t.Fatalf("%s: %s has %+v, want it %v", when, n.ip, s, want)
		}
	}
}

// A window begins and ends without a quorum, and the next is written at the heal.
func TestWindowWithoutQuorum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLabWith(t, 3, func(*labNode) {})
		start := time.Now().UTC().Add(2 * time.Minute).Truncate(time.Minute)
		body := ruledSilence("Disk", model.SilenceRepeat, start.Format("day 15:04"), time.Minute)
		id := l.nodes[1].addRuled(t, body)
		time.Sleep(time.Second)
		l.net.Split([]string{l.nodes[0].ip}, []string{l.nodes[1].ip, l.nodes[2].ip})
		l.net.Split([]string{l.nodes[1].ip}, []string{l.nodes[2].ip})
		time.Sleep(time.Until(start))
		l.post(`{"alertname":"Disk"}`, start.Add(time.Hour))
		time.Sleep(time.Minute)
		if len(l.inbox.notifications()) > 0 {
			t.Error("somebody was notified in the window")
		}
		waitFor(t, 30*time.Second, "a notification after the window", func() bool { return len(l.inbox.notifications()) > 0 })
		if w := l.nodes[0].do("POST", "/api/v2/silences", ruledSilence("A", model.SilenceRepeat, "FREQ=DAILY", time.Hour)); w.Code != http.StatusServiceUnavailable {
			t.Errorf("a new rule without a quorum: %d %s", w.Code, w.Body)
		}
		l.net.Heal()
		time.Sleep(time.Minute)
		l.wantState(t, id, model.SilencePending, "after the heal")
	})
}

// A user expires a silence on a partitioned node, and then the leader writes its next window. The
// user's change wins.
func TestWindowExpiredDuringPartition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLabWith(t, 3, func(*labNode) {})
		leader, others := l.leader()
		id := others[0].addRuled(t, ruledSilence("Disk", model.SilenceRepeat, "FREQ=DAILY", 2*time.Minute))
		l.net.Split([]string{others[0].ip}, []string{leader.ip, others[1].ip})
		time.Sleep(30 * time.Second)
		others[0].mustDo(t, "DELETE", "/api/v2/silence/"+id, "")
		time.Sleep(2 * time.Minute)
		l.net.Heal()
		time.Sleep(time.Minute)
		l.wantState(t, id, model.SilenceExpired, "after the heal")
	})
}

func TestSilenceUntilResolved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLabWith(t, 1, func(*labNode) {})
		id := l.nodes[0].addRuled(t, ruledSilence("Disk", model.SilenceUntil, model.UntilResolved, 24*time.Hour))
		l.post(`{"alertname":"Other"}`, time.Now().Add(time.Hour))
		l.post(`{"alertname":"Disk"}`, time.Now().Add(11*time.Minute))
		time.Sleep(15*time.Minute + 10*time.Second)
		l.post(`{"alertname":"Disk"}`, time.Now().Add(5*time.Second))
		time.Sleep(10 * time.Minute)
		l.wantState(t, id, model.SilenceActive, "less than 10 min after it flapped")
		time.Sleep(40 * time.Second)
		l.wantState(t, id, model.SilenceExpired, "more than 10 min after it flapped")
		l.post(`{"alertname":"Disk"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		if got := len(l.inbox.about("Disk", "firing")); got != 1 {
			t.Errorf("%d notifications, want 1", got)
		}
	})
}
