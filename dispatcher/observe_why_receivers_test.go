package dispatcher_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/service/why/timeline"
)

// parallelConf opens a ticket for every alert, and also pages for a critical one. The pager has two
// integrations.
const parallelConf = `
route:
  receiver: ticket
  group_by: [namespace]
  group_wait: 30s
  group_interval: 5m
  repeat_interval: 25m
  routes:
  - {matchers: [team=other], receiver: other}
  - {matchers: ['severity=~"warning|critical"'], receiver: ticket, continue: true}
  - {matchers: [severity=critical], receiver: pager, group_by: [namespace, alertname]}
receivers:
- {name: other, webhook_configs: [{url: 'http://localhost/'}]}
- {name: ticket, webhook_configs: [{url: 'http://localhost/'}]}
- {name: pager, webhook_configs: [{url: 'http://localhost/'}, {url: 'http://localhost/'}]}
`

const (
	slowQueries = "SlowQueries namespace=shop severity=warning"
	siteDown    = "SiteDown namespace=shop severity=critical"
)

// edit makes a configuration the next version.
func (tc *testCluster) edit(conf string) {
	rev := tc.nodes[0].versions.Active().Rev + 1
	tc.ledger.mu.Lock()
	tc.ledger.config = rev
	tc.ledger.mu.Unlock()
	for _, n := range tc.nodes {
		n.apply(rev, conf)
	}
}

// checkWhy compares what `tocsin why` says about an alert with what the receivers got. It returns the
// text.
func (tc *testCluster) checkWhy(name string) string {
	tc.t.Helper()
	ms, err := match.Parse([]string{"alertname=" + name})
	if err != nil {
		tc.t.Fatal(err)
	}
	text, all := tc.nodes[0].explain(&acks{}, "alertname="+name), tc.notifications()
	own := slices.DeleteFunc(slices.Clone(all), func(n notification) bool {
		return !slices.ContainsFunc(n.alerts, func(a notify.MessageAlert) bool { return a.Alert.Name() == name })
	})
	var steps []timeline.Step
	for _, story := range tc.nodes[0].explainer(&acks{}).Ask(ms).Stories {
		steps = append(steps, story.Steps...)
	}
	describes := func(s timeline.Step, n notification) bool {
		to := s.Receiver + strings.TrimSuffix(strings.TrimPrefix(s.Integration, "webhook"), "/0")
		return s.Kind == timeline.Sent && to == n.receiver && s.At.Sub(tc.t0) == n.at
	}
	fail := func(format string, args ...any) {
		tc.t.Helper()
		tc.t.Errorf("why %s at %v: %s\n%s", name, time.Since(tc.t0), fmt.Sprintf(format, args...), text)
	}
	for _, s := range steps {
		isForItsGroup := func(n notification) bool {
			return describes(s, n) && slices.ContainsFunc(own, func(o notification) bool { return o.receiver == n.receiver && o.groupKey == n.groupKey })
		}
		if s.Kind == timeline.Sent && s.Omitted == 0 && !slices.ContainsFunc(all, isForItsGroup) {
			fail("%q at %v was not sent for a group of the alert", s.Text, s.At.Sub(tc.t0))
		}
	}
	for _, n := range own {
		if !slices.ContainsFunc(steps, func(s timeline.Step) bool { return s.Omitted > 0 || describes(s, n) }) {
			fail("%q is missing", n)
		}
	}
	return text
}

func TestWhyAgreesWithTheReceiversAfterEdits(t *testing.T) {
	const pagerRoute = "  - {matchers: [severity=critical], receiver: pager, group_by: [namespace, alertname]}\n"
	for name, c := range map[string]struct {
		// Version 3 replaces old with by.
		old, by string
		// moved lists the alerts whose story says that version 3 changed their route.
		moved []string
	}{
		"no route":               {old: "route:", by: "global: {resolve_timeout: 6m}\nroute:"},
		"another route":          {old: "team=other", by: "team=another"},
		"a matcher of the route": {old: "[severity=critical]", by: "[severity=critical, namespace=shop]"},
		"the pager's receiver":   {old: "receiver: pager", by: "receiver: other", moved: []string{"SiteDown"}},
		"the ticket's receiver":  {old: "receiver: ticket, continue", by: "receiver: other, continue", moved: []string{"SiteDown", "SlowQueries"}},
		"a new parallel route":   {old: pagerRoute, by: "  - {matchers: [severity=critical], receiver: other, continue: true}\n" + pagerRoute},
	} {
		for _, ends := range []time.Duration{12 * minute, 40 * minute} {
			t.Run(fmt.Sprint(name, "/", ends), func(t *testing.T) {
				withCluster(t, 1, parallelConf, func(tc *testCluster) {
					check := func() {
						for _, name := range []string{"SlowQueries", "SiteDown"} {
							text := tc.checkWhy(name)
							if want := slices.Contains(c.moved, name); strings.Contains(text, "changed its route") != want ||
								strings.Contains(text, "Version 3 changed its route") != want {
								t.Errorf("version 3 moved %s: %v, but got\n%s", name, want, text)
							}
						}
					}
					tc.fire(slowQueries)
					tc.sleepUntil(minute)
					tc.edit(parallelConf + "# a comment\n")
					tc.sleepUntil(minute + sec)
					tc.fire(siteDown)
					tc.sleepUntil(2 * minute)
					tc.edit(replaceOnce(parallelConf, c.old, c.by))
					tc.sleepUntil(ends)
					check()
					tc.resolve(siteDown)
					tc.sleepUntil(ends + 6*minute)
					check()
					tc.resolve(slowQueries)
					tc.sleepUntil(ends + 30*minute)
					check()
				}, withHistory)
			})
		}
	}
}

// A run that an edit has joined has the notifications of several groups. Not every alert was in each.
func TestWhyOmitsTheGroupsOfOtherAlerts(t *testing.T) {
	withCluster(t, 1, parallelConf, func(tc *testCluster) {
		tc.fire(slowQueries, "Ended namespace=shop team=other", "Moved namespace=shop team=other")
		tc.sleepUntil(minute)
		tc.resolve("Ended namespace=shop team=other")
		tc.sleepUntil(10 * minute)
		tc.edit(replaceOnce(parallelConf, "receiver: other}", "receiver: pager}"))
		tc.sleepUntil(45 * minute)
		tc.edit(replaceOnce(parallelConf, "[team=other]", "[team=none]"))
		tc.sleepUntil(50 * minute)
		for name, want := range map[string]int{"Ended": 0, "Moved": 2, "SlowQueries": 0} {
			if text := tc.checkWhy(name); strings.Count(text, "changed its route") != want {
				t.Errorf("%s changed its route %d times, but got\n%s", name, want, text)
			}
		}
		if text := tc.checkWhy("Ended"); strings.Contains(text, "ticket") {
			t.Errorf("the alert ended before its group moved to ticket, but got\n%s", text)
		}
	}, withHistory)
}

// An integration that gets no resolved notification of a muted alert does get one if the mute ends first.
func TestWhyDeniesNoResolvedNotificationThatWasSent(t *testing.T) {
	for _, muteEnds := range []time.Duration{12 * minute, 17 * minute, time.Hour} {
		t.Run(muteEnds.String(), func(t *testing.T) {
			withCluster(t, 1, parallelConf+tocsinSeparator+"receivers: {pager: {resolve_muted: false}}", func(tc *testCluster) {
				tc.fire(siteDown)
				tc.silences.put("s", "SiteDown", tc.t0.Add(minute), tc.t0.Add(muteEnds))
				tc.sleepUntil(11 * minute)
				tc.resolve(siteDown)
				tc.sleepUntil(40 * minute)
				text := tc.checkWhy("SiteDown")
				sent := slices.ContainsFunc(tc.notifications(), func(n notification) bool { return n.receiver == "pager/1" && n.resolved != "" })
				if denied := strings.Contains(text, "Webhook 2 gets no resolved notification"); denied == sent {
					t.Errorf("a resolved notification was sent: %v, but got\n%s", sent, text)
				}
			}, withHistory)
		})
	}
}

// One server reposts an old end, and the other still reports the alert as firing.
func TestWhyListsANotificationAfterARepostedEnd(t *testing.T) {
	withCluster(t, 1, simpleConfig("2s", "8s", "4h"), func(tc *testCluster) {
		tc.postFrom("first", "a", 0, time.Hour)
		for at := 5 * sec; at <= 40*sec; at += 5 * sec {
			tc.sleepUntil(at)
			tc.postFrom("first", "a", 0, 5*sec)
			tc.checkWhy("a")
			tc.sleepUntil(at + 3500*ms)
			tc.postFrom("second", "a", 0, time.Hour)
		}
	}, withHistory)
}

// A child route without matchers is not the default route, which has another receiver.
func TestWhyNamesARouteWithoutMatchers(t *testing.T) {
	conf := replaceOnce(parallelConf, "matchers: [team=other], receiver: other", "receiver: other")
	withCluster(t, 1, conf, func(tc *testCluster) {
		tc.fire(siteDown)
		tc.sleepUntil(minute)
		if text := tc.checkWhy("SiteDown"); !strings.Contains(text, "A route without matchers leads to receiver other") {
			t.Errorf("why does not name the route:\n%s", text)
		}
	})
}
