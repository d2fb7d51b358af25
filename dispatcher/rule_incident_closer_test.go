package dispatcher_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// incidentConfig returns a configuration with these child routes. Its receiver "pager" keeps
// incidents open, whereas "chat" does not.
func incidentConfig(routes string) string {
	return `
route: {receiver: none, group_by: [job], group_wait: 10s, group_interval: 1m, repeat_interval: 30m, routes: [` + routes + `]}
inhibit_rules: [{source_matchers: [alertname=down], target_matchers: [team=~".+"]}]
time_intervals: [{name: night, time_intervals: [{times: [{start_time: "00:03", end_time: "01:00"}]}]}]
receivers:
- {name: none}
- {name: pager, webhook_configs: [{url: "http://localhost/"}]}
- {name: chat, webhook_configs: [{url: "http://localhost/"}]}
` + tocsinSeparator + "receivers: {pager: {resolve_muted: true}, chat: {resolve_muted: false}}"
}

// routeTo returns a route for the teams that match.
func routeTo(receiver, teams, extraYAML string) string {
	return fmt.Sprintf(`{receiver: %s, matchers: ['team=~"%s"'], %s},`, receiver, teams, extraYAML)
}

// editRoutes applies new routes on all nodes.
func (tc *testCluster) editRoutes(routes string) { tc.edit(incidentConfig(routes)) }

// expectByKey compares the notifications without their times. Group keys are numbered in the
// order of their first use.
func (tc *testCluster) expectByKey(want string) {
	tc.t.Helper()
	var got []string
	keys := make(map[string]int)
	for _, t := range tc.notifications() {
		if keys[t.groupKey] == 0 {
			keys[t.groupKey] = len(keys) + 1
		}
		_, text, _ := strings.Cut(t.String(), " "+t.receiver)
		got = append(got, fmt.Sprint(keys[t.groupKey], text))
	}
	if text := strings.Join(got, "; "); text != want {
		tc.t.Errorf("notifications:\n\t%s\nwant:\n\t%s\n%v", text, want, tc.notifications())
	}
}

const dbAlert, webAlert = "a team=db", "b team=web"

func TestMutedAlertsCloseIncidents(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	mutes := map[string]func(*testCluster){
		"silence": func(tc *testCluster) {
			tc.silences.put("s", "a", tc.t0, tc.t0.Add(time.Hour))
			tc.silences.put("t", "b", tc.t0, tc.t0.Add(time.Hour))
		},
		"inhibition":    func(tc *testCluster) { tc.fire("down") },
		"time interval": func(*testCluster) {},
	}
	for name, c := range map[string]struct {
		receiver string
		event    func(*testCluster)
		want     string
	}{
		"receiver without incidents": {"chat", func(tc *testCluster) { tc.resolve(dbAlert, webAlert) }, ""},
		"all alerts resolve":         {"pager", func(tc *testCluster) { tc.resolve(dbAlert, webAlert) }, "; 1 resolved a,b"},
		"one alert still fires":      {"pager", func(tc *testCluster) { tc.resolve(dbAlert) }, ""},
		"alerts resolve one by one":  {"pager", func(tc *testCluster) { tc.resolve(dbAlert); tc.sleepUntil(9 * minute); tc.resolve(webAlert) }, "; 1 resolved a,b"},
		"the sender dies":            {"pager", func(tc *testCluster) { tc.nodes[0].stop(); tc.resolve(dbAlert, webAlert) }, "; 1 resolved a,b"},
		"no quorum":                  {"pager", func(tc *testCluster) { partition(3, tc.nodes...); tc.resolve(dbAlert, webAlert) }, "; 1 resolved a,b"},
		"an alert flaps": {"pager", func(tc *testCluster) {
			tc.resolve(dbAlert, webAlert)
			tc.sleepUntil(9 * minute)
			tc.fire(dbAlert)
			tc.sleepUntil(13 * minute)
			tc.resolve(dbAlert)
		}, "; 1 resolved a,b"},
	} {
		for by, mute := range mutes {
			t.Run(name+"/"+by, func(t *testing.T) {
				extraYAML := ""
				if by == "time interval" {
					extraYAML = "mute_time_intervals: [night]"
				}
				withCluster(t, 3, incidentConfig(routeTo(c.receiver, ".+", extraYAML)), func(tc *testCluster) {
					tc.fire(dbAlert, webAlert)
					tc.sleepUntil(5 * minute)
					mute(tc)
					c.event(tc)
					tc.sleepUntil(25 * minute)
					tc.expectByKey("1 firing a,b" + c.want)
				})
			})
		}
	}
}

func TestWhyExplainsTheEnd(t *testing.T) {
	silence := func(tc *testCluster) { tc.silences.put("s", "a", time.Now(), tc.t0.Add(time.Hour)) }
	for name, c := range map[string]struct {
		receiver string
		event    func(*testCluster)
		want     string
	}{
		"muted, not notified": {"chat", silence, "resolve_muted"},
		"muted, notified":     {"pager", silence, "1 resolved"},
		"matcher edited":      {"chat", func(tc *testCluster) { tc.editRoutes(routeTo("chat", ".+", "")) }, "1 resolved"},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 1, incidentConfig(routeTo(c.receiver, "db", "")), func(tc *testCluster) {
				tc.fire(dbAlert)
				tc.sleepUntil(5 * minute)
				c.event(tc)
				tc.sleepUntil(10 * minute)
				tc.resolve(dbAlert)
				tc.sleepUntil(15 * minute)
				if got := tc.nodes[0].explain(&acks{}, "alertname=a"); !strings.Contains(got, c.want) {
					t.Errorf("the explanation lacks %q:\n%s", c.want, got)
				}
			}, withHistory)
		})
	}
}

// Removing an escalation does not leave its incident open.
func TestRemovedEscalationIsResolved(t *testing.T) {
	routes := routeTo("chat", "db", "")
	withCluster(t, 3, strings.Replace(incidentConfig(routes), "chat: {", "chat: {escalate: [{after: 2m, to: pager}], ", 1), func(tc *testCluster) {
		tc.fire(dbAlert)
		tc.sleepUntil(5 * minute)
		tc.editRoutes(routes)
		tc.clearNotifications()
		tc.resolve(dbAlert)
		tc.sleepUntil(10 * minute)
		tc.expectByKey("1 resolved a; 1 resolved a")
	})
}

// Adding or removing a twin changes an integration's identity. Its incident is resolved anyway.
func TestIncidentSurvivesATwin(t *testing.T) {
	single := incidentConfig(routeTo("pager", "db", ""))
	double := strings.Replace(single, `{url: "http://localhost/"}`, `{url: "`+twinURL+`"}, {url: "`+twinURL+`"}`, 1)
	for name, c := range map[string]struct{ before, after, want string }{
		"added":   {single, double, "1 resolved a; 1 resolved a"},
		"removed": {double, single, "1 resolved a; 1 resolved a"},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 1, c.before, func(tc *testCluster) {
				tc.fire(dbAlert)
				tc.sleepUntil(20 * sec)
				tc.silences.put("s", "a", tc.t0, tc.t0.Add(time.Hour))
				tc.clearNotifications()
				tc.nodes[0].apply(1, c.after)
				tc.sleepUntil(3 * time.Minute)
				tc.expectByKey("")
				tc.resolve(dbAlert)
				tc.sleepUntil(10 * time.Minute)
				tc.expectByKey(c.want)
			})
		})
	}
}
