package dispatcher_test

import (
	"strings"
	"testing"
	"time"
)

// withTemplate is a team's file, with which a configuration gets the template that renders route labels.
const withTemplate = teamSeparator + "route: {receiver: none}\nreceivers: [{name: none}]"

// withService returns the configuration with another key for the receiver. Its identity stays the same.
func withService(yaml, receiver, service string) string {
	return replaceOnce(yaml, receiver+`, webhook_configs: [{url: "http://localhost/`, receiver+`, webhook_configs: [{url: "http://localhost/?service=`+service)
}

// I1: an edit of the matchers notifies again if it may also have changed the recipient.
func TestEditToAnotherService(t *testing.T) {
	for _, receiver := range []string{"pager", "chat"} {
		for _, edited := range []string{
			withService(incidentConfig(routeTo(receiver, ".+", "")), receiver, "right"),
			incidentConfig(routeTo(receiver, ".+", "labels: {service: right}")),
		} {
			withCluster(t, 3, incidentConfig(routeTo(receiver, "db", "")), func(tc *testCluster) {
				tc.fire(dbAlert)
				tc.sleepUntil(5 * minute)
				tc.edit(edited + withTemplate)
				tc.sleepUntil(5*minute + 2*sec)
				tc.expectByKey("1 firing a; 1 firing a")
				tc.sleepUntil(20 * minute)
				tc.expectByKey("1 firing a; 1 firing a")
			})
		}
	}
}

// I1: the incident of muted alerts doesn't swallow a new one. The group then keeps its own key, because the
// former entry misses the end of b.
func TestMutedIncidentIsNotContinued(t *testing.T) {
	withCluster(t, 3, incidentConfig(routeTo("pager", "db|web", "")), func(tc *testCluster) {
		tc.fire(dbAlert, webAlert)
		tc.sleepUntil(2 * minute)
		tc.silences.put("a", "a", tc.t0, tc.t0.Add(time.Hour))
		tc.silences.put("b", "b", tc.t0, tc.t0.Add(12*minute))
		tc.editRoutes(routeTo("pager", ".+", ""))
		tc.sleepUntil(5 * minute)
		tc.fire("c team=db")
		tc.sleepUntil(7 * minute)
		tc.resolve("c team=db", webAlert)
		tc.sleepUntil(15 * minute)
		tc.fire(webAlert)
		tc.sleepUntil(15*minute + 12*sec)
		tc.expectByKey("1 firing a,b; 2 firing c; 2 resolved c; 2 firing b")
	})
}

// If a group leaves a key for the sake of an incident service, here a stage, its webhook gets that key's end.
func TestMutedIncidentEndsAtWebhook(t *testing.T) {
	conf := func(teams string) string {
		return replaceOnce(incidentConfig(routeTo("chat", teams, "")), "chat: {resolve_muted: false}", "chat: {escalate: [{after: 1h, to: pager}]}")
	}
	withCluster(t, 3, conf("db"), func(tc *testCluster) {
		tc.fire(dbAlert)
		tc.sleepUntil(2 * minute)
		tc.silences.put("a", "a", tc.t0, tc.t0.Add(time.Hour))
		tc.edit(conf(".+"))
		tc.sleepUntil(5 * minute)
		tc.fire(webAlert)
		tc.sleepUntil(10 * minute)
		tc.resolve(dbAlert)
		tc.sleepUntil(15 * minute)
		tc.expectByKey("1 firing a; 2 firing b")
		tc.resolve(webAlert)
		tc.sleepUntil(20 * minute)
		tc.expectByKey("1 firing a; 2 firing b; 2 resolved b; 1 resolved a")
	})
}

// A new URL gets the ends that the old one was waiting for, but only once.
func TestNewDestinationGetsPendingEnds(t *testing.T) {
	yaml := simpleConfig("10s", "5m", "4h")
	edited := strings.Replace(yaml, "http://localhost/", twinURL, 1)
	for _, isMuted := range []bool{false, true} {
		withCluster(t, 3, yaml, func(tc *testCluster) {
			tc.fire("a")
			tc.sleepUntil(minute)
			if isMuted {
				tc.silences.put("s", "a", tc.t0, tc.t0.Add(time.Hour))
			}
			tc.resolve("a")
			tc.edit(edited)
			tc.sleepUntil(minute + 2*sec)
			tc.expectMessages("hook firing a", "hook resolved a")
			for _, at := range []time.Duration{10 * minute, 2 * time.Hour} {
				tc.sleepUntil(at)
				tc.edit(edited)
			}
			tc.sleepUntil(3 * time.Hour)
			tc.expectMessages()
		})
	}
}

// I34: the end of an alert that the old URL has only rejected doesn't block the new URL.
func TestNewDestinationGetsNoRejectedEnd(t *testing.T) {
	yaml := simpleConfig("10s", "1m", "4h")
	withCluster(t, 1, yaml, func(tc *testCluster) {
		tc.rejectAlert("a", true, 48*time.Hour, contentFailures["500"])
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.resolve("a")
		tc.sleepUntil(3 * minute)
		tc.fire("b")
		tc.sleepUntil(5 * minute)
		tc.resolve("b")
		tc.sleepUntil(7 * minute)
		tc.edit(strings.Replace(yaml, "http://localhost/", twinURL, 1))
		tc.sleepUntil(8 * minute)
		tc.fire("c")
		tc.sleepUntil(10 * minute)
		tc.expectMessages("hook firing b", "hook resolved b", "hook firing c")
	})
}

// A renamed receiver resolves the incidents of its old name, unless its settings differ.
func TestRenamedReceiverResolves(t *testing.T) {
	before := withService(incidentConfig(routeTo("pager", "db", "")), "pager", "one")
	for service, want := range map[string]int{"one": 2, "other": 1} {
		renamed := strings.ReplaceAll(withService(incidentConfig(routeTo("pager", ".+", "")), "pager", service), "pager", "duty")
		withCluster(t, 3, before, func(tc *testCluster) {
			tc.fire(dbAlert)
			tc.sleepUntil(5 * minute)
			tc.edit(renamed)
			tc.sleepUntil(10 * minute)
			tc.clearNotifications()
			tc.resolve(dbAlert)
			tc.sleepUntil(15 * minute)
			if got := tc.notifications(); len(got) != want {
				t.Errorf("service %s: notified %v, want %d resolved notifications", service, got, want)
			}
		})
	}
}

// A receiver that isn't an incident service gets its pending ends under a new name too, unless its address differs.
func TestRenamedReceiverGetsPendingEnds(t *testing.T) {
	before := incidentConfig(routeTo("chat", "db", ""))
	for service, want := range map[string][]string{"one": {"chat firing a", "room resolved a"}, "other": {"chat firing a"}} {
		withCluster(t, 3, withService(before, "chat", "one"), func(tc *testCluster) {
			tc.fire(dbAlert)
			tc.sleepUntil(5 * minute)
			tc.resolve(dbAlert)
			tc.edit(strings.ReplaceAll(withService(before, "chat", service), "chat", "room"))
			tc.sleepUntil(time.Hour)
			tc.expectMessages(want...)
		})
	}
}

// A route opens the incident again that its twin has resolved, but only once.
func TestTwinRouteReopensIncident(t *testing.T) {
	twin := func(without string) string {
		return routeTo("pager", ".+", "continue: true, routes: [{matchers: [alertname="+without+"], receiver: none}]")
	}
	withCluster(t, 3, incidentConfig(twin("a")+twin("b")), func(tc *testCluster) {
		tc.fire(dbAlert)
		tc.sleepUntil(20 * sec)
		tc.fire(webAlert)
		tc.sleepUntil(5 * minute)
		tc.resolve(dbAlert)
		tc.sleepUntil(20 * minute)
		tc.expect("10s pager firing a", "30s pager firing b", "5m10s pager resolved a", "5m30s pager firing b")
	})
}
