package dispatcher_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
)

// withTeamRoute returns a configuration in which the team db has a group for each alert. A large
// route label makes each group cost 100 KB of the team's allowance, so that about 400 fit.
func withTeamRoute(extraYAML string) string {
	return simpleConfig("10s", "5m", "4h") + tocsinSeparator + "teams: {db: {matchers: [team=db]}}" + teamSeparator +
		"route: {receiver: top, group_by: ['...'], labels: {pad: " + strings.Repeat("x", 100_000) + "}, " + extraYAML + "}\n" +
		"receivers: [{name: top, webhook_configs: [{url: 'http://x'}]}, {name: quiet}]"
}

func teamAlerts(n int) (specs []string) {
	for i := range n {
		specs = append(specs, fmt.Sprintf("a%d team=db", i))
	}
	return specs
}

// countOverflow returns the number of groups and, for each receiver, the number of alerts in
// overflow groups.
func countOverflow(n *node) (groups int, alerts map[string]int) {
	all, alerts := n.Groups(dispatcher.GroupFilter{}), make(map[string]int)
	for _, g := range all {
		if g.Labels.Get("tocsin_overflow") != "" {
			alerts[g.Receiver] += len(g.Alerts)
		}
	}
	return len(all), alerts
}

func TestTeamWithTooManyGroupsSharesOne(t *testing.T) {
	for _, storedFirst := range []bool{false, true} {
		withCluster(t, 1, simpleConfig("10s", "5m", "4h"), func(tc *testCluster) {
			n, specs := tc.nodes[0], teamAlerts(1000)
			if storedFirst {
				n.fire(specs...)
			}
			n.apply(1, withTeamRoute("routes: [{receiver: quiet}]"))
			n.fire(specs...)
			n.fire(specs...) // a refresh moves nothing
			n.fire("b job=b", "c job=c")
			groups, alerts := countOverflow(n)
			shared := alerts["db/quiet"]
			if len(alerts) != 1 || shared < 550 || shared > 650 || groups != 1000-shared+1+2 {
				t.Errorf("got %d groups and the overflow counts %v, want about 600 alerts in one overflow group of db/quiet", groups, alerts)
			}
			if got := n.Overflows(); len(got) != 1 || got[0].From != "team db" || got[0].Count != shared {
				t.Errorf("overflows are %v, want %d of team db", got, shared)
			}

			n.resolve(specs...)
			tc.sleepUntil(6 * minute)
			n.fire(specs[:300]...)
			if _, alerts := countOverflow(n); len(alerts)+len(n.Overflows()) > 0 {
				t.Errorf("after the groups ended, overflow groups have %v, want none", alerts)
			}
		})
	}
}

func TestTeamWithTooManyOverflowGroupsIsStillNotified(t *testing.T) {
	// Each alert joins 250 groups, which costs more than it adds to the allowance.
	yaml := simpleConfig("10s", "5m", "4h") + tocsinSeparator + "teams: {db: {matchers: [team=db]}}" + teamSeparator +
		"route: {receiver: top, group_by: ['...'], routes: [" + strings.Repeat("{receiver: quiet, continue: true},", 250) + "]}\n" +
		"receivers: [{name: top, webhook_configs: [{url: 'http://x'}]}, {name: quiet}]"
	withCluster(t, 1, yaml, func(tc *testCluster) {
		tc.fire(teamAlerts(1000)...)
		tc.sleepUntil(11 * sec)
		if got := tc.lastNotification(); got.receiver != "db/top" || !strings.Contains(got.groupKey, "tocsin_overflow") {
			t.Errorf("the last notification went to %s for %s, want the overflow group of db/top", got.receiver, got.groupKey)
		}
	})
}

func TestOverflowGroupGivesTemplatesGroupLabels(t *testing.T) {
	withCluster(t, 1, withTeamRoute("routes: [{matchers: [kind=fill], receiver: quiet}, {group_by: [job], group_interval: 1m}]"), func(tc *testCluster) {
		for _, spec := range teamAlerts(450) {
			tc.fire(spec + " kind=fill")
		}
		for i, job := range []string{"first", "second"} {
			tc.fire(job + " team=db job=" + job)
			tc.sleepUntil(time.Duration(i)*minute + 30*sec)
			if got, want := tc.lastNotification().groupLabels.String(), `{job="`+job+`", tocsin_overflow="true"}`; got != want {
				t.Errorf("the group labels are %s, want %s", got, want)
			}
		}
	})
}

func TestLargeRouteLabelIsSent(t *testing.T) {
	yaml := withTeamRoute("routes: [{labels: {a: '{{ .CommonLabels.text }}', b: '{{ .CommonLabels.team }}'}}]")
	withCluster(t, 1, yaml, func(tc *testCluster) {
		tc.fire("a team=db text=" + strings.Repeat("x", 50_000))
		tc.sleepUntil(11 * sec)
		if got := tc.lastNotification().routeLabels; len(got["a"]) != 50_000 || got["b"] != "db" {
			t.Errorf("a has %d bytes, and b is %q; want 50000 bytes and db", len(got["a"]), got["b"])
		}
	})
}
