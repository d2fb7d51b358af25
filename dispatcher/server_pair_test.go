package dispatcher_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// postFrom posts an alert as the named Prometheus server does. The times count from the start of the test.
func (tc *testCluster) postFrom(server, name string, starts, ends time.Duration) {
	for _, n := range tc.nodes {
		a := newAlert(name, tc.t0.Add(starts), tc.t0.Add(ends), n.now())
		a.GeneratorURL = "http://" + server
		n.Post([]alert.Alert{a})
	}
}

// withEndedAlert runs f at two minutes, after both servers have ended the alert a, and that was notified.
func withEndedAlert(t *testing.T, hasMutedMember bool, f func(tc *testCluster)) {
	t.Helper()
	withCluster(t, 1, simpleConfig("30s", "1m", "4h"), func(tc *testCluster) {
		if hasMutedMember {
			tc.silences.putMatcher("muted", model.Matcher{Name: "alertname", Value: "muted"}, tc.t0, tc.t0.Add(time.Hour))
			tc.postFrom("first", "muted", 0, time.Hour)
		}
		tc.postFrom("first", "a", 0, time.Hour)
		tc.sleepUntil(40 * sec)
		tc.postFrom("first", "a", 0, 40*sec)
		tc.sleepUntil(45 * sec)
		tc.postFrom("second", "a", 0, 45*sec)
		tc.sleepUntil(2 * time.Minute)
		tc.expect("30s hook firing a", "1m30s hook resolved a")
		f(tc)
	})
}

// One server sees the alert return, and the other reposts its own, older end shortly after each post. A new
// group wait after each of those posts would always find the alert resolved.
func TestAlertThatOnlyOneServerSees(t *testing.T) {
	for _, isIdle := range []bool{false, true} {
		withEndedAlert(t, isIdle, func(tc *testCluster) {
			for _, at := range []time.Duration{2*time.Minute + 5*sec, 3*time.Minute + 5*sec} {
				tc.sleepUntil(at)
				tc.postFrom("second", "a", 2*time.Minute, time.Hour)
				tc.sleepUntil(at + 10*sec)
				tc.postFrom("first", "a", 0, 40*sec)
			}
			tc.expect("3m5s hook firing a")
		})
	}
}

// Each new end begins a new wait, so a stale post is harmless however often the alert has fired.
func TestStalePostAfterSecondFiring(t *testing.T) {
	withEndedAlert(t, false, func(tc *testCluster) {
		tc.postFrom("first", "a", 2*time.Minute, time.Hour)
		tc.sleepUntil(3 * time.Minute)
		tc.postFrom("first", "a", 2*time.Minute, 3*time.Minute)
		tc.sleepUntil(5 * time.Minute)
		tc.expect("2m30s hook firing a", "3m30s hook resolved a")
		tc.postFrom("first", "a", 2*time.Minute, time.Hour)
		tc.sleepUntil(5*time.Minute + 5*ms)
		tc.postFrom("first", "a", 2*time.Minute, 3*time.Minute)
		tc.sleepUntil(10 * time.Minute)
		tc.expect()
	})
}

// The ends that a pair reposts differ in their generator URLs, and so are grouped again. They must not begin
// a group wait, which would cut short the wait of the next alert, or delay an overdue one.
func TestRepostedEndBeginsNoGroupWait(t *testing.T) {
	withEndedAlert(t, false, func(tc *testCluster) {
		tc.postFrom("first", "a", 0, 40*sec)
		tc.sleepUntil(2*time.Minute + 25*sec)
		tc.fire("b")
		tc.sleepUntil(3 * time.Minute)
		tc.expect("2m55s hook firing b")
	})
}

// Prometheus posts the alerts of a rule together. A reposted end, which is old, must not let a new alert of
// the same post skip the group wait.
func TestNewAlertWaitsBesideRepostedEnd(t *testing.T) {
	withEndedAlert(t, false, func(tc *testCluster) {
		n := tc.nodes[0]
		n.Post([]alert.Alert{newAlert("a", tc.t0, tc.t0.Add(40*sec), n.now()), newAlert("b", n.now(), tc.t0.Add(time.Hour), n.now())})
		tc.sleepUntil(3 * time.Minute)
		tc.expect("2m30s hook firing b resolved a")
	})
}

// Some senders backdate StartsAt. In an idle group, a new alert still waits for an alert that inhibits it.
func TestBackdatedAlertWaitsInIdleGroup(t *testing.T) {
	withEndedAlert(t, true, func(tc *testCluster) {
		tc.sleepUntil(2*time.Minute + 35*sec)
		tc.postFrom("first", "b", time.Minute, time.Hour)
		tc.sleepUntil(4 * time.Minute)
		tc.expect("3m5s hook firing b")
	})
}
