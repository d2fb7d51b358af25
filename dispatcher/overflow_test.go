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
func withTeamRoute(more string) string {
	return simple("10s", "5m", "4h") + secondFile + "teams: {db: {matchers: [team=db]}}" + teamFile +
		"route: {receiver: top, group_by: ['...'], labels: {pad: " + strings.Repeat("x", 100_000) + "}, " + more + "}\n" +
		"receivers: [{name: top, webhook_configs: [{url: 'http://x'}]}, {name: quiet}]"
}

func teamAlerts(n int) (specs []string) {
	for i := range n {
		specs = append(specs, fmt.Sprintf("a%d team=db", i))
	}
	return specs
}

// overflowed returns the number of groups, and that of the alerts in overflow groups by receiver.
func overflowed(n *node) (groups int, alerts map[string]int) {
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
		withRig(t, 1, simple("10s", "5m", "4h"), func(r *rig) {
			n, specs := r.nodes[0], teamAlerts(1000)
			if storedFirst {
				n.fire(specs...)
			}
			n.apply(1, withTeamRoute("routes: [{receiver: quiet}]"))
			n.fire(specs...)
			n.fire(specs...) // a refresh moves nothing
			n.fire("b job=b", "c job=c")
			groups, alerts := overflowed(n)
			shared := alerts["db/quiet"]
			if len(alerts) != 1 || shared < 550 || shared > 650 || groups != 1000-shared+1+2 {
				t.Errorf("%d groups, and in overflow groups %v", groups, alerts)
			}
			if got := n.Overflows(); len(got) != 1 || got[0].From != "team db" || got[0].Count != shared {
				t.Errorf("overflows are %v, want %d of team db", got, shared)
			}

			n.resolve(specs...)
			r.until(6 * minute)
			n.fire(specs[:300]...)
			if _, alerts := overflowed(n); len(alerts)+len(n.Overflows()) > 0 {
				t.Errorf("after the groups ended, overflow groups have %v", alerts)
			}
		})
	}
}

func TestTeamWithTooManyOverflowGroupsIsStillNotified(t *testing.T) {
	// Each alert joins 250 groups, which costs more than it adds to the allowance.
	yaml := simple("10s", "5m", "4h") + secondFile + "teams: {db: {matchers: [team=db]}}" + teamFile +
		"route: {receiver: top, group_by: ['...'], routes: [" + strings.Repeat("{receiver: quiet, continue: true},", 250) + "]}\n" +
		"receivers: [{name: top, webhook_configs: [{url: 'http://x'}]}, {name: quiet}]"
	withRig(t, 1, yaml, func(r *rig) {
		r.fire(teamAlerts(1000)...)
		r.until(11 * sec)
		if got := r.last(); got.receiver != "db/top" || !strings.Contains(got.groupKey, "tocsin_overflow") {
			t.Errorf("the last notification went to %s for %s", got.receiver, got.groupKey)
		}
	})
}

func TestOverflowGroupGivesTemplatesGroupLabels(t *testing.T) {
	withRig(t, 1, withTeamRoute("routes: [{matchers: [kind=fill], receiver: quiet}, {group_by: [job], group_interval: 1m}]"), func(r *rig) {
		for _, spec := range teamAlerts(450) {
			r.fire(spec + " kind=fill")
		}
		for i, job := range []string{"first", "second"} {
			r.fire(job + " team=db job=" + job)
			r.until(time.Duration(i)*minute + 30*sec)
			if got, want := r.last().groupLabels.String(), `{job="`+job+`", tocsin_overflow="true"}`; got != want {
				t.Errorf("the group labels are %s, want %s", got, want)
			}
		}
	})
}

func TestLargeRouteLabelIsSent(t *testing.T) {
	yaml := withTeamRoute("routes: [{labels: {a: '{{ .CommonLabels.text }}', b: '{{ .CommonLabels.team }}'}}]")
	withRig(t, 1, yaml, func(r *rig) {
		r.fire("a team=db text=" + strings.Repeat("x", 50_000))
		r.until(11 * sec)
		if got := r.last().routeLabels; len(got["a"]) != 50_000 || got["b"] != "db" {
			t.Errorf("a has %d bytes, and b is %q", len(got["a"]), got["b"])
		}
	})
}
