package dispatcher_test

import "testing"

func TestTeamAtItsLimitCostsNoOtherAlert(t *testing.T) {
	withCluster(t, 1, withTocsinYAML("teams: {db: {matchers: [team=db], max_alerts: 2}}\n"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a team=db", "b team=db", "c team=db", "d team=web")
		tc.sleepUntil(minute)
		if got := tc.lastNotification().firing; got != "a,b,d" {
			t.Errorf("notified %q as firing, want a,b,d: %v", got, tc.notifications())
		}
	})
}

func TestDroppedAlertIsNotNotifiedAsResolved(t *testing.T) {
	withCluster(t, 1, withTocsinYAML("teams: {db: {matchers: [team=db], max_alerts: 2}}\n"), func(tc *testCluster) {
		tc.fire("a team=db", "b team=db", "c team=db")
		tc.sleepUntil(minute)
		tc.resolve("a team=db", "b team=db", "c team=db")
		tc.sleepUntil(10 * minute)
		if got := tc.lastNotification().resolved; got != "a,b" {
			t.Errorf("notified %q as resolved, want a,b: %v", got, tc.notifications())
		}
	})
}
