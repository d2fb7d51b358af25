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

const siteDown = "SiteDown namespace=shop severity=critical"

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

// One server resends an old end, and the other still reports the alert as firing.
func TestWhyListsANotificationAfterAResentEnd(t *testing.T) {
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
