package dispatcher_test

import "testing"

func TestTeamAtItsLimitCostsNoOtherAlert(t *testing.T) {
	withRig(t, 1, extended("teams: {db: {matchers: [team=db], max_alerts: 2}}\n"), func(r *rig) {
		n := r.nodes[0]
		n.fire("a team=db", "b team=db", "c team=db", "d team=web")
		r.until(minute)
		if got := r.last().firing; got != "a,b,d" {
			t.Errorf("notified of %q: %v", got, r.notifications())
		}
	})
}

func TestDroppedAlertIsNotNotifiedAsResolved(t *testing.T) {
	withRig(t, 1, extended("teams: {db: {matchers: [team=db], max_alerts: 2}}\n"), func(r *rig) {
		r.fire("a team=db", "b team=db", "c team=db")
		r.until(minute)
		r.resolve("a team=db", "b team=db", "c team=db")
		r.until(10 * minute)
		if got := r.last().resolved; got != "a,b" {
			t.Errorf("notified of %q as resolved: %v", got, r.notifications())
		}
	})
}
