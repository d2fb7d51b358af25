package dispatcher_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// I34: the day route resolves the shared incident while a is silenced. The night route, which had notified a
// before, opens it again after the silence.
func TestNightRouteReopensIncident(t *testing.T) {
	const conf = `
route:
  receiver: none
  group_wait: 10s
  group_interval: 1m
  routes: [{receiver: day, mute_time_intervals: [night], continue: true}, {receiver: night, active_time_intervals: [night]}]
time_intervals: [{name: night, time_intervals: [{times: [{start_time: "00:00", end_time: "00:05"}, {start_time: "00:15", end_time: "01:00"}]}]}]
receivers: [{name: none}, {name: day, webhook_configs: [{url: "http://localhost/"}]}, {name: night, webhook_configs: [{url: "http://localhost/"}]}]
` + tocsinSeparator + "receivers: {day: {resolve_muted: true}, night: {resolve_muted: true}}"
	withCluster(t, 3, conf, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(6 * minute)
		tc.fire("b")
		tc.sleepUntil(8 * minute)
		tc.silences.put("s", "a", time.Now(), tc.t0.Add(20*minute))
		tc.resolve("b")
		tc.sleepUntil(29 * minute)
		tc.expectMessages("night firing a", "day firing a", "day firing a,b", "day resolved b", "night firing a")
	})
}

// I34: a moves to a child route. It must not continue the key of a former twin of the parent, whose end resolves it.
func TestKeyOfTwinIsNotContinued(t *testing.T) {
	before := routeTo("pager", ".+", "continue: true, mute_time_intervals: [night]") + routeTo("pager", ".+", "")
	withCluster(t, 3, incidentConfig(before), func(tc *testCluster) {
		tc.sleepUntil(4 * minute)
		tc.fire(dbAlert)
		tc.sleepUntil(6 * minute)
		tc.editRoutes(routeTo("pager", ".+", "routes: [{matchers: [alertname=a]}]"))
		tc.sleepUntil(8 * minute)
		tc.fire(webAlert)
		tc.sleepUntil(11 * minute)
		tc.resolve(webAlert)
		tc.sleepUntil(20 * minute)
		tc.expectByKey("1 firing a; 1 firing b; 2 firing a; 1 resolved b")
	})
}

// I34: a rerouted alert holds an incident. As in Alertmanager, an alert that an edit moves to its key joins it, and
// resolves it. Otherwise it would swallow the next page.
func TestMovedAlertJoinsAbandonedIncident(t *testing.T) {
	conf := func(routes string) string {
		return replaceOnce(incidentConfig(routes), "resolve_muted: false", "resolve_muted: true")
	}
	withCluster(t, 3, conf(routeTo("chat", ".+", "")), func(tc *testCluster) {
		tc.fire(dbAlert)
		tc.sleepUntil(2 * minute)
		tc.edit(conf(routeTo("pager", "web", "")))
		tc.fire(webAlert)
		tc.sleepUntil(5 * minute)
		tc.edit(conf(routeTo("none", "db", "") + routeTo("pager", ".+", "")))
		tc.sleepUntil(8 * minute)
		tc.resolve(webAlert)
		tc.sleepUntil(15 * minute)
		tc.expectByKey("1 firing a; 2 firing b; 1 firing b; 1 resolved b; 2 resolved b")
	})
}

// I34: an alert that max_alerts has hidden is notified when an edit takes the alert in its place away.
func TestEditRevealsUnlistedAlert(t *testing.T) {
	const before, receivers = "route: {receiver: r, group_wait: 10s, group_interval: 1m, routes: [", `]}
receivers: [{name: none}, {name: r, webhook_configs: [{url: "http://us.example/r", max_alerts: 1}]}]`
	for routes, want := range map[string][]string{
		"{matchers: [alertname=a], receiver: none}, {matchers: [alertname=b]}": {"a", "b"},
		"{matchers: [alertname=a]}, {matchers: [alertname=b]}":                 {"a", "a", "b"}, // each new group has its own incident
	} {
		withCluster(t, 3, simpleConfig("10s", "1m", "4h"), func(tc *testCluster) {
			network := newPagedNetwork(&pageScenario{})
			apply := func(rev uint64, routes string) {
				v := &model.ConfigVersion{Rev: rev, Stamp: model.MillisOf(time.Now()), YAML: []byte(before + routes + receivers)}
				tc.applyVersion(v, config.Options{Dial: network.dial})
			}
			apply(1, "")
			tc.fire("a", "b")
			tc.sleepUntil(5 * minute)
			apply(2, routes)
			tc.sleepUntil(20 * minute)
			var listed []string
			for _, messages := range network.accepted {
				for _, m := range messages {
					listed = slices.AppendSeq(listed, maps.Keys(m.alerts))
				}
			}
			slices.Sort(listed)
			if !slices.Equal(listed, want) {
				t.Errorf("with the routes %s, the webhook got%s", routes, describeMessages(network.accepted))
			}
		})
	}
}

// I34: after an edit, a twin's key still lists an earlier firing of b. The group must not continue that key when b
// fires again beside the silenced a.
func TestKeyWithEarlierFiringIsNotContinued(t *testing.T) {
	withCluster(t, 3, incidentConfig(routeTo("pager", ".+", "continue: true")+routeTo("pager", ".+", "")), func(tc *testCluster) {
		tc.fire(dbAlert, webAlert)
		tc.sleepUntil(2 * minute)
		tc.editRoutes(routeTo("pager", "db|web", ""))
		tc.sleepUntil(4 * minute)
		tc.resolve(webAlert)
		tc.sleepUntil(7 * minute)
		tc.silences.put("s", "a", time.Now(), tc.t0.Add(time.Hour))
		tc.fire(webAlert)
		tc.sleepUntil(10 * minute)
		tc.expectByKey("1 firing a,b; 1 firing a,b; 1 firing a resolved b; 2 firing b")
	})
}
