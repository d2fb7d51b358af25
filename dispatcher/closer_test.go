package dispatcher_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// incidents returns a configuration with these child routes. Its receiver pager keeps incidents
// open, chat does not.
func incidents(routes string) string {
	return `
route: {receiver: none, group_by: [job], group_wait: 10s, group_interval: 1m, repeat_interval: 30m, routes: [` + routes + `]}
inhibit_rules: [{source_matchers: [alertname=down], target_matchers: [team=~".+"]}]
time_intervals: [{name: night, time_intervals: [{times: [{start_time: "00:03", end_time: "01:00"}]}]}]
receivers:
- {name: none}
- {name: pager, webhook_configs: [{url: "http://localhost/"}]}
- {name: chat, webhook_configs: [{url: "http://localhost/"}]}
` + secondFile + "receivers: {pager: {resolve_muted: true}}"
}

// routeTo returns a route for the teams that match.
func routeTo(receiver, teams, more string) string {
	return fmt.Sprintf(`{receiver: %s, matchers: ['team=~"%s"'], %s},`, receiver, teams, more)
}

// edit applies new routes on all nodes.
func (r *rig) edit(routes string) {
	r.ledger.mu.Lock()
	r.ledger.config++
	rev := r.ledger.config
	r.ledger.mu.Unlock()
	for _, n := range r.nodes {
		n.apply(rev, incidents(routes))
	}
}

// expectByKey compares the notifications without their times. Group keys are numbered in the
// order of their first use.
func (r *rig) expectByKey(want string) {
	r.t.Helper()
	var got []string
	keys := make(map[string]int)
	for _, t := range r.notifications() {
		if keys[t.groupKey] == 0 {
			keys[t.groupKey] = len(keys) + 1
		}
		_, text, _ := strings.Cut(t.String(), " "+t.receiver)
		got = append(got, fmt.Sprint(keys[t.groupKey], text))
	}
	if text := strings.Join(got, "; "); text != want {
		r.t.Errorf("notifications:\n\t%s\nwant:\n\t%s\n%v", text, want, r.notifications())
	}
}

const inDB, inWeb = "a team=db", "b team=web"

func TestMutedAlertsCloseIncidents(t *testing.T) {
	mutes := map[string]func(*rig){
		"silence": func(r *rig) {
			r.silences.put("s", "a", r.zero, r.zero.Add(time.Hour))
			r.silences.put("t", "b", r.zero, r.zero.Add(time.Hour))
		},
		"inhibition":    func(r *rig) { r.fire("down") },
		"time interval": func(*rig) {},
	}
	for name, c := range map[string]struct {
		receiver string
		happens  func(*rig)
		want     string
	}{
		"as Alertmanager": {"chat", func(r *rig) { r.resolve(inDB, inWeb) }, ""},
		"all end":         {"pager", func(r *rig) { r.resolve(inDB, inWeb) }, "; 1 resolved a,b"},
		"one still fires": {"pager", func(r *rig) { r.resolve(inDB) }, ""},
		"one by one":      {"pager", func(r *rig) { r.resolve(inDB); r.until(9 * minute); r.resolve(inWeb) }, "; 1 resolved b"},
		"the sender dies": {"pager", func(r *rig) { r.nodes[0].stop(); r.resolve(inDB, inWeb) }, "; 1 resolved a,b"},
		"no quorum":       {"pager", func(r *rig) { partition(3, r.nodes...); r.resolve(inDB, inWeb) }, "; 1 resolved a,b"},
		"it flaps": {"pager", func(r *rig) {
			r.resolve(inDB, inWeb)
			r.until(9 * minute)
			r.fire(inDB)
			r.until(13 * minute)
			r.resolve(inDB)
		}, "; 1 resolved a,b"},
	} {
		for by, mute := range mutes {
			t.Run(name+"/"+by, func(t *testing.T) {
				more := ""
				if by == "time interval" {
					more = "mute_time_intervals: [night]"
				}
				withRig(t, 3, incidents(routeTo(c.receiver, ".+", more)), func(r *rig) {
					r.fire(inDB, inWeb)
					r.until(5 * minute)
					mute(r)
					c.happens(r)
					r.until(25 * minute)
					r.expectByKey("1 firing a,b" + c.want)
				})
			})
		}
	}
}

func TestWhyExplainsTheEnd(t *testing.T) {
	silence := func(r *rig) { r.silences.put("s", "a", time.Now(), r.zero.Add(time.Hour)) }
	for name, c := range map[string]struct {
		receiver string
		happens  func(*rig)
		want     string
	}{
		"muted, not notified": {"chat", silence, "resolve_muted"},
		"muted, notified":     {"pager", silence, "1 resolved"},
		"matcher edited":      {"chat", func(r *rig) { r.edit(routeTo("chat", ".+", "")) }, "1 resolved"},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, 1, incidents(routeTo(c.receiver, "db", "")), func(r *rig) {
				r.fire(inDB)
				r.until(5 * minute)
				c.happens(r)
				r.until(10 * minute)
				r.resolve(inDB)
				r.until(15 * minute)
				if got := r.nodes[0].why(&acks{}, "alertname=a"); !strings.Contains(got, c.want) {
					t.Errorf("the explanation lacks %q:\n%s", c.want, got)
				}
			}, withHistory)
		})
	}
}

// Removing an escalation does not leave its incident open.
func TestRemovedEscalationIsResolved(t *testing.T) {
	routes := routeTo("chat", "db", "")
	withRig(t, 3, strings.Replace(incidents(routes), "{pager:", "{chat: {escalate: [{after: 2m, to: pager}]}, pager:", 1), func(r *rig) {
		r.fire(inDB)
		r.until(5 * minute)
		r.edit(routes)
		r.clear()
		r.resolve(inDB)
		r.until(10 * minute)
		r.expectByKey("1 resolved a; 1 resolved a")
	})
}

// Adding or removing a twin changes an integration's identity. Its incident is resolved anyway.
func TestIncidentSurvivesATwin(t *testing.T) {
	single := incidents(routeTo("pager", "db", ""))
	double := strings.Replace(single, `{url: "http://localhost/"}`, `{url: "`+twinURL+`"}, {url: "`+twinURL+`"}`, 1)
	for name, c := range map[string]struct{ before, after, want string }{
		"added":   {single, double, "1 resolved a; 1 resolved a"},
		"removed": {double, single, "1 resolved a; 1 resolved a"},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, 1, c.before, func(r *rig) {
				r.fire(inDB)
				r.until(20 * sec)
				r.silences.put("s", "a", r.zero, r.zero.Add(time.Hour))
				r.clear()
				r.nodes[0].apply(1, c.after)
				r.until(3 * time.Minute)
				r.expectByKey("")
				r.resolve(inDB)
				r.until(10 * time.Minute)
				r.expectByKey(c.want)
			})
		})
	}
}
