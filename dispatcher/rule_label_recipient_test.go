package dispatcher_test

import (
	"maps"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// withOwners runs f with a webhook whose URL ends in the common label "owner". It then compares the messages that
// the owner ann has got, without their times.
func withOwners(t *testing.T, outages []plannedOutage, want string, f func(tc *testCluster)) {
	const yaml = `route: {receiver: r, group_wait: 10s, group_interval: 1m}
receivers: [{name: r, webhook_configs: [{url: 'http://us.example/{{ or .CommonLabels.owner "all" }}'}]}]`
	withCluster(t, 3, simpleConfig("10s", "1m", "4h"), func(tc *testCluster) {
		network := newPagedNetwork(&pageScenario{outages: outages})
		tc.applyVersion(&model.ConfigVersion{Rev: 1, YAML: []byte(yaml)}, config.Options{Dial: network.dial})
		f(tc)
		tc.sleepUntil(20 * minute)
		toAnn := maps.Clone(network.accepted)
		maps.DeleteFunc(toAnn, func(name string, _ []streamMessage) bool { return !strings.Contains(name, "/ann ") })
		if got := regexp.MustCompile(`[+-]\S+`).FindAllString(describeMessages(toAnn), -1); strings.Join(got, " ") != want {
			t.Errorf("ann got %v, want %s; all messages:%s", got, want, describeMessages(network.accepted))
		}
	})
}

// I34: only Tocsin reports the end of the silenced a. That must not take b's end away from its owner.
func TestMutedEndRedirectsNoEnd(t *testing.T) {
	withOwners(t, nil, "+b -b", func(tc *testCluster) {
		tc.fire("b owner=ann")
		tc.sleepUntil(minute)
		tc.fire("a")
		tc.sleepUntil(3 * minute)
		tc.silences.put("s", "a", time.Now(), tc.t0.Add(time.Hour))
		tc.resolve("a")
		tc.sleepUntil(5 * minute)
		tc.resolve("b owner=ann")
	})
}

// I34: Tocsin keeps the end of a until its silence is over. That must not take b away from its owner.
func TestMutedEndRedirectsNoPage(t *testing.T) {
	withOwners(t, nil, "+b+c", func(tc *testCluster) {
		tc.fire("a", "c owner=ann")
		tc.sleepUntil(2 * minute)
		tc.silences.put("s", "a", time.Now(), tc.t0.Add(330*sec))
		tc.resolve("a")
		tc.sleepUntil(320 * sec)
		tc.fire("b owner=ann")
	})
}

// I34: after an outage, a and b reach the default recipient late. When b fires again, its owner is notified.
func TestFiringAfterLateOneReachesOwner(t *testing.T) {
	withOwners(t, []plannedOutage{{0, 100 * sec, http.StatusServiceUnavailable}}, "+b", func(tc *testCluster) {
		tc.fire("a", "b owner=ann")
		tc.sleepUntil(30 * sec)
		tc.resolve("a", "b owner=ann")
		tc.sleepUntil(125 * sec)
		tc.fire("b owner=ann")
	})
}
