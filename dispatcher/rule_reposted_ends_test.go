package dispatcher_test

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
)

// listedEnds returns the resolved alerts that each notification lists, or "none".
func (tc *testCluster) listedEnds() string {
	var all []string
	for _, n := range tc.notifications() {
		var names []string
		for _, a := range slices.DeleteFunc(slices.Clone(n.alerts), func(a notify.MessageAlert) bool { return !a.Resolved }) {
			names = append(names, a.Alert.Name())
		}
		if len(names) == 0 {
			names = []string{"none"}
		}
		slices.Sort(names)
		all = append(all, strings.Join(names, ","))
	}
	return strings.Join(all, "; ")
}

// The alerts a and b fire. Then a resolves, and b five minutes later.
func TestRepostedEnds(t *testing.T) {
	conf := simpleConfig("1s", "1m", "4h")
	asForm := conf + "    payload: {To: x}\n" + tocsinSeparator + "receivers: {hook: {form: true}}"
	silenceA := func(tc *testCluster) { tc.silences.put("s", "a", tc.t0, tc.t0.Add(time.Hour)) }
	rerouted := strings.Replace(conf, "receivers:", "  routes: [{matchers: [alertname=a], group_by: [alertname]}]\nreceivers:", 1)
	for name, c := range map[string]struct {
		// conf replaces the configuration, if set.
		conf       string
		repostsFor time.Duration
		meanwhile  func(*testCluster)
		want       string
	}{
		"Prometheus reposts a":   {repostsFor: 15 * minute, want: "none; a; a,b"},
		"the reposts have ended": {repostsFor: 2 * minute, want: "none; a; b"},
		"a form is for a person": {repostsFor: 15 * minute, conf: asForm, want: "none; a; b"},
		"a has been routed away": {repostsFor: 15 * minute, meanwhile: func(tc *testCluster) { tc.edit(rerouted) }, want: "none; a; b"},
		"a has been silenced":    {repostsFor: 15 * minute, meanwhile: silenceA, want: "none; a; b"},
		"the sender has died":    {repostsFor: 15 * minute, meanwhile: func(tc *testCluster) { tc.nodes[0].stop() }, want: "none; a; a,b"},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, cmp.Or(c.conf, conf), func(tc *testCluster) {
				tc.fire("a", "b")
				const ends = 90 * sec
				for at := ends; at < 10*minute; at += minute {
					tc.sleepUntil(at)
					if at < ends+c.repostsFor {
						tc.applyEvent(scenarioEvent{post: &plannedPost{labels: prommodel.LabelSet{"alertname": "a"}, ends: ends}})
					}
					if at == ends+3*minute && c.meanwhile != nil {
						c.meanwhile(tc)
					}
					if at == ends+5*minute {
						tc.resolve("b")
					}
				}
				if got := tc.listedEnds(); got != c.want {
					t.Errorf("the messages list the ends %q, want %q", got, c.want)
				}
			})
		})
	}
}

// An alert fires again while the end of its group is in flight. The other end has arrived by then. If the next message
// listed it again, the common labels would change, and with them the recipient of a templated URL.
func TestDeliveredEndStaysOutOfTheNextPage(t *testing.T) {
	withCluster(t, 1, simpleConfig("10s", "1m", "4h"), func(tc *testCluster) {
		tc.respond = succeedsAfter(3 * sec)
		tc.fire("a", "b")
		tc.sleepUntil(30 * sec)
		tc.resolve("a", "b")
		tc.sleepUntil(71 * sec)
		tc.fire("b")
		tc.sleepUntil(5 * minute)
		tc.expectMessages("hook firing a,b", "hook resolved a,b", "hook firing b")
	})
}

// The same holds if the new alert's group wait is over before the receiver has responded.
func TestEndInFlightStaysOutOfTheNextPage(t *testing.T) {
	withCluster(t, 1, simpleConfig("10s", "1m", "4h"), func(tc *testCluster) {
		tc.respond = succeedsAfter(14 * sec)
		tc.fire("a")
		tc.sleepUntil(30 * sec)
		tc.resolve("a")
		tc.sleepUntil(71 * sec)
		tc.fire("b")
		tc.sleepUntil(5 * minute)
		tc.expectMessages("hook firing a", "hook resolved a", "hook firing b")
	})
}

// An old alert is notified without a group wait, so Alertmanager's new group has no end that was reposted earlier.
func TestRepostBeforeANewGroupStaysOutOfItsPage(t *testing.T) {
	for name, c := range map[string]struct {
		repost time.Duration
		want   string
	}{
		"an earlier post": {95 * sec, "none; a; none"},
		"the same post":   {100 * sec, "none; a; a"},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 1, simpleConfig("10s", "1m", "4h"), func(tc *testCluster) {
				tc.fire("a")
				tc.sleepUntil(30 * sec)
				tc.resolve("a")
				tc.sleepUntil(c.repost)
				tc.nodes[0].Post([]alert.Alert{newAlert("a", tc.t0, tc.t0.Add(30*sec), time.Now())})
				tc.sleepUntil(100 * sec)
				tc.nodes[0].Post([]alert.Alert{newAlert("b", tc.t0, tc.t0.Add(time.Hour), time.Now())})
				tc.sleepUntil(5 * minute)
				if got := tc.listedEnds(); got != c.want {
					t.Errorf("the messages list the ends %q, want %q", got, c.want)
				}
			})
		})
	}
}
