package dispatcher_test

import (
	"strings"
	"testing"
)

// openIncidents returns the group keys whose last notification to the receiver had a firing alert,
// and how many notifications had none.
func (r *rig) openIncidents(receiver string) (open map[string]bool, resolves int) {
	open = make(map[string]bool)
	for _, t := range r.notifications() {
		if !strings.HasPrefix(t.receiver, receiver) {
			continue
		}
		if open[t.groupKey] = true; t.firing == "" {
			delete(open, t.groupKey)
			resolves++
		}
	}
	return open, resolves
}

// Whatever the edit, an incident stays open until its last alert, b, has resolved.
func TestIncidentStaysOpenWhileAnAlertFires(t *testing.T) {
	const hook = `{url: "http://localhost/"}`
	all := routeTo("pager", ".+", "continue: true")
	single := incidents(all)
	double := strings.Replace(single, hook, `{url: "`+twinURL+`"}, {url: "`+twinURL+`"}`, 1)
	escalated := strings.Replace(incidents(routeTo("chat", ".+", "")), "{pager:", "{chat: {escalate: [{after: 2m, to: pager}]}, pager:", 1)
	for name, c := range map[string]struct {
		before, after string
		// early is set if b fires before the edit.
		early bool
	}{
		"twin added":                {single, double, false},
		"twin removed":              {double, single, false},
		"identical route removed":   {incidents(all + all), single, false},
		"escalation becomes direct": {escalated, single, false},
		"child route takes b":       {single, incidents(routeTo("pager", ".+", "routes: ["+routeTo("pager", "web", "")+"]")), true},
	} {
		for _, quorum := range []bool{true, false} {
			t.Run(name+map[bool]string{false: "/no quorum"}[quorum], func(t *testing.T) {
				withRig(t, 3, c.before, func(r *rig) {
					if r.fire(inDB); c.early {
						r.fire(inWeb)
					}
					r.until(5 * minute)
					for _, n := range r.nodes {
						n.apply(1, c.after)
					}
					r.until(7 * minute)
					r.fire(inWeb)
					r.until(10 * minute)
					if !quorum {
						partition(3, r.nodes...)
					}
					r.resolve(inDB)
					r.until(15 * minute)
					if open, resolves := r.openIncidents("pager"); len(open) != 1 || resolves > 0 {
						t.Errorf("the incident was resolved while b fired: %v", r.notifications())
					}
					r.resolve(inWeb)
					r.until(20 * minute)
					if open, _ := r.openIncidents("pager"); len(open) > 0 {
						t.Errorf("the incident is still open: %v", r.notifications())
					}
				})
			})
		}
	}
}

// A reload can move notified alerts to an overflow group.
func TestOverflowLeavesNoIncidentOpen(t *testing.T) {
	yaml := strings.Replace(withTeamRoute("routes: [{receiver: quiet, matchers: [job=fill]}]"), "teams:", "receivers: {db/top: {resolve_muted: true}}\nteams:", 1)
	withRig(t, 1, yaml, func(r *rig) {
		specs := teamAlerts(1000)
		for i := range specs[40:] {
			specs[40+i] += " job=fill"
		}
		r.fire(specs[:40]...)
		r.until(minute)
		r.fire(specs[40:]...)
		r.nodes[0].apply(1, yaml)
		r.until(2 * minute)
		r.resolve(specs[:40]...)
		r.until(15 * minute)
		if open, _ := r.openIncidents("db/top"); len(open) > 0 {
			t.Errorf("%d incidents are still open", len(open))
		}
	})
}

// After a route split, a closer resolves the former incident once the new groups have finished with
// its alerts. They never finish for an integration that keeps failing, which must not affect the
// receiver's other integrations.
func TestFailingSiblingKeepsNoIncidentOpen(t *testing.T) {
	withSibling := func(routes string) string {
		const hook = `{url: "http://localhost/"}`
		return replaceOnce(incidents(routes), hook, hook+`, {url: "`+failingURL+`"}`)
	}
	withRig(t, 3, withSibling(routeTo("pager", "db|web", "")), func(r *rig) {
		r.fire(inDB, inWeb)
		r.until(5 * minute)
		for _, n := range r.nodes {
			n.apply(1, withSibling(routeTo("pager", "db", "")+routeTo("pager", "web", "")))
		}
		r.until(10 * minute)
		r.resolve(inDB, inWeb)
		r.until(15 * minute)
		r.expectByKey("1 firing a,b; 1 resolved a,b")
	})
}
