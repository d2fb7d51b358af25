package dispatcher_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
)

// Alert a fires by day, and ends at night.
func TestDayAndNightRoutes(t *testing.T) {
	const conf = `
route:
  receiver: day
  group_wait: 1s
  routes:
  - {receiver: day, group_interval: 1m, mute_time_intervals: [night], continue: true}
  - {receiver: night, group_interval: 5m, active_time_intervals: [night]}
receivers:
- {name: day, webhook_configs: [{url: "http://localhost/"}]}
- {name: night, webhook_configs: [{url: "http://localhost/"}]}
time_intervals: [{name: night, time_intervals: [{times: [{start_time: "00:05", end_time: "00:20"}]}]}]`
	for name, c := range map[string]struct {
		// atEnd fire when a ends, and later fire two minutes after that.
		atEnd, later []string
		want         []string
	}{
		"nothing else fires":     {nil, nil, []string{"night resolved a", "day resolved a"}},
		"a silenced alert fires": {[]string{"silenced"}, nil, []string{"night resolved a", "day resolved a"}},
		"another alert fires":    {[]string{"b"}, nil, []string{"night firing b resolved a", "day firing b resolved a"}},
		"a fires again":          {nil, []string{"a"}, []string{"day firing a"}},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, conf, func(tc *testCluster) {
				tc.silences.put("s", "silenced", tc.t0, tc.t0.Add(time.Hour))
				tc.fire("a")
				tc.sleepUntil(6 * minute)
				tc.expectMessages("day firing a", "night firing a")
				tc.resolve("a")
				tc.fire(c.atEnd...)
				tc.sleepUntil(8 * minute)
				tc.fire(c.later...)
				tc.sleepUntil(22 * minute)
				tc.expectMessages(c.want...)
			})
		})
	}
}

// A member who is off call knows only alert a. Its end waits for b, but only at the same service.
func TestMembersShareIncident(t *testing.T) {
	const conf = `
route: {receiver: ops, group_wait: 1s, group_interval: 1m}
receivers:
- {name: ops}
- {name: ann, webhook_configs: [{url: "http://localhost/?service=x"}]}
- {name: bob, webhook_configs: [{url: "http://localhost/?service=%s"}]}` + tocsinSeparator + `
receivers:
  ops: {rotation: {members: [ann, bob], start: "1999-12-31 23:05", shift: 1h}}
  ann: {resolve_muted: true}`
	for service, want := range map[string]int{"x": 0, "y": 1} {
		withCluster(t, 3, fmt.Sprintf(conf, service), func(tc *testCluster) {
			tc.fire("a")
			tc.sleepUntil(7 * minute)
			tc.fire("b")
			tc.resolve("a")
			tc.sleepUntil(40 * minute)
			if _, resolves := tc.openIncidents("ann"); resolves != want {
				t.Errorf("service %s: ann got %d resolved notifications while b fired, want %d", service, resolves, want)
			}
			tc.resolve("b")
			tc.sleepUntil(42 * minute)
			if _, resolves := tc.openIncidents("ann"); resolves != 1 {
				t.Errorf("service %s: ann got %d resolved notifications, want 1", service, resolves)
			}
		})
	}
}

// The routes and the configuration of a day and a night receiver at one service. Night lasts from t0+5m to t0+40m.
const (
	dayRoute          = "  - {receiver: day, matchers: [team!=shop], mute_time_intervals: [night], continue: true}\n"
	nightRoute        = "  - {receiver: night, matchers: [team!=shop], active_time_intervals: [night]}\n"
	dayAndNightConfig = `
route:
  receiver: none
  group_wait: 1s
  group_interval: 1m
  routes:
` + dayRoute + nightRoute + `receivers:
- {name: none}
- {name: day, webhook_configs: [{url: "http://localhost/"}]}
- {name: night, webhook_configs: [{url: "http://localhost/", send_resolved: true}]}
time_intervals: [{name: night, time_intervals: [{times: [{start_time: "00:05", end_time: "00:40"}]}]}]` +
		tocsinSeparator + "receivers: {day: {resolve_muted: true}, night: {resolve_muted: true}}"
)

// endDayAlertAtNight fires a by day and b at night, and then resolves a. It returns at t0+12m.
func (tc *testCluster) endDayAlertAtNight() {
	tc.fire("a")
	tc.sleepUntil(7 * minute)
	tc.fire("b")
	tc.sleepUntil(9 * minute)
	tc.resolve("a")
	tc.sleepUntil(12 * minute)
}

// expectResolves checks how many notifications without a firing alert the receiver has had. Without a
// quorum there may be more, because the overlays of two senders put an alert in doubt (I3).
func (tc *testCluster) expectResolves(receiver string, want int) {
	tc.t.Helper()
	_, got := tc.openIncidents(receiver)
	mayRepeat := want > 0 && tc.lastNotification().degraded
	if got < want || got > want && !mayRepeat {
		tc.t.Errorf("at %v, %s has had %d resolved notifications, want %d: %v", time.Since(tc.t0), receiver, got, want, tc.notifications())
	}
}

// Whatever happens meanwhile, the day route's resolved notification waits for b, and is then sent (I32).
func TestPostponedEndIsSent(t *testing.T) {
	const conf = dayAndNightConfig
	edit := func(old, by string) func(*testCluster) {
		return func(tc *testCluster) { tc.edit(strings.ReplaceAll(conf, old, by)) }
	}
	fail := func(receiver string, until time.Duration, r notify.Result) func(*testCluster) {
		return func(tc *testCluster) {
			tc.breakReceiver(receiver, 0, until, func(context.Context, int, *notify.Message) notify.Result { return r })
		}
	}
	refused, rejected := notify.Result{Err: errRefused, Retryable: true, Unsent: true}, notify.Result{Err: errRefused, Status: 404}
	for name, c := range map[string]struct{ before, meanwhile func(*testCluster) }{
		"all nodes restart":             {meanwhile: func(tc *testCluster) { tc.restartAll(conf) }},
		"the quorum is lost":            {meanwhile: func(tc *testCluster) { partition(3, tc.nodes...) }},
		"there is never a quorum":       {before: func(tc *testCluster) { partition(3, tc.nodes...) }},
		"the matchers change":           {meanwhile: edit("shop", "web")},
		"its route is removed":          {meanwhile: edit(dayRoute, "")},
		"the sibling is removed":        {meanwhile: edit(nightRoute, "")},
		"its receiver is down":          {meanwhile: fail("day", 37*minute, refused)},
		"the sibling sends no resolved": {before: edit("send_resolved: true", "send_resolved: false")},
		"the sibling never works":       {before: fail("night", time.Hour, rejected)},
		"the sibling is rejected":       {meanwhile: fail("night", time.Hour, rejected)},
		"the sibling cannot connect":    {meanwhile: fail("night", time.Hour, refused)},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, conf, func(tc *testCluster) {
				if c.before != nil {
					c.before(tc)
				}
				tc.endDayAlertAtNight()
				if c.meanwhile != nil {
					c.meanwhile(tc)
				}
				tc.sleepUntil(34 * minute) // by now, a is an old end
				tc.expectResolves("day", 0)
				tc.resolve("b")
				tc.sleepUntil(39 * minute)
				tc.expectResolves("day", 1)
			})
		})
	}
}

// Alert b is notified at night, and then silenced. It keeps the incident open, even after the day route's muting
// has ended. It no longer does once a message has left it out, because it would then be notified again.
func TestPostponedEndWaitsForSilencedAlert(t *testing.T) {
	for _, others := range [][]string{nil, {"c"}} {
		withCluster(t, 3, dayAndNightConfig, func(tc *testCluster) {
			tc.endDayAlertAtNight()
			tc.silences.put("s", "b", time.Now(), tc.t0.Add(time.Hour))
			tc.fire(others...)
			tc.sleepUntil(15 * minute)
			tc.silences.put("t", "c", time.Now(), tc.t0.Add(time.Hour))
			tc.resolve(others...)
			tc.sleepUntil(45 * minute)
			tc.expectResolves("day", len(others))
			tc.resolve("b")
			tc.sleepUntil(48 * minute)
			tc.expectResolves("day", 1)
		})
	}
}

// The message about b fails, and b is then silenced. It keeps the incident open only if it may have arrived.
func TestPostponedEndWaitsForAlertInDoubt(t *testing.T) {
	for want, failure := range map[int]notify.Result{
		0: {Err: context.DeadlineExceeded, Retryable: true},
		1: {Err: errRefused, Status: 404},
	} {
		withCluster(t, 1, dayAndNightConfig, func(tc *testCluster) {
			tc.failUntil("night", time.Hour, failure)
			tc.endDayAlertAtNight()
			tc.silences.put("s", "b", time.Now(), tc.t0.Add(time.Hour))
			tc.sleepUntil(20 * minute)
			tc.expectResolves("day", want)
		})
	}
}

// A fallback knows only alert a, because the first line works again when b begins.
func TestFallbackSharesIncident(t *testing.T) {
	conf := withTocsinYAML("receivers: {hook: {fallback: {after: 1m, to: leads}}, leads: {resolve_muted: true}}")
	withCluster(t, 1, conf, func(tc *testCluster) {
		tc.breakReceiver("hook", 0, 3*minute, failsWith("503"))
		tc.fire("a")
		tc.sleepUntil(10 * minute)
		tc.fire("b")
		tc.resolve("a")
		tc.sleepUntil(20 * minute)
		tc.expectResolves("leads", 0)
		if got := tc.nodes[0].explain(&acks{}, "alertname=a"); !strings.Contains(got, "of leads waits") {
			t.Errorf("the explanation lacks the wait:\n%s", got)
		}
		tc.resolve("b")
		tc.sleepUntil(26 * minute)
		tc.expectResolves("leads", 1)
	}, withHistory)
}

func TestWhyExplainsPostponedEnd(t *testing.T) {
	withCluster(t, 1, dayAndNightConfig, func(tc *testCluster) {
		expect := func(waits bool) {
			t.Helper()
			got := tc.nodes[0].explain(&acks{}, "alertname=a")
			// The night route's messages have b as well.
			isSent := strings.Contains(got, "notified: 1 resolved")
			if strings.Contains(got, "of day waits") != waits || isSent == waits {
				t.Errorf("the explanation does not say that the end waits = %v:\n%s", waits, got)
			}
		}
		tc.endDayAlertAtNight()
		expect(true)
		tc.resolve("b")
		tc.sleepUntil(15 * minute)
		expect(false)
	}, withHistory)
}

// Both routes know the silenced alert b. As with one route, the end of a is sent when its own silence ends.
func TestSiblingsDoNotWaitForEachOther(t *testing.T) {
	withCluster(t, 3, incidentConfig(strings.Repeat(routeTo("pager", ".+", "continue: true"), 2)), func(tc *testCluster) {
		tc.fire(dbAlert, webAlert)
		tc.sleepUntil(5 * minute)
		tc.silences.put("s", "a", time.Now(), tc.t0.Add(10*minute))
		tc.silences.put("t", "b", time.Now(), tc.t0.Add(time.Hour))
		tc.resolve(dbAlert)
		tc.sleepUntil(15 * minute)
		tc.expectResolves("pager", 2)
	})
}

// Only the day route knows the silenced alert b. Alertmanager reports the end of a after its silence, so
// that the next alert pages.
func TestRepostedEndDoesNotWaitForMutedAlert(t *testing.T) {
	withCluster(t, 3, dayAndNightConfig, func(tc *testCluster) {
		tc.fire("b")
		tc.sleepUntil(2 * minute)
		tc.silences.put("s", "b", time.Now(), tc.t0.Add(time.Hour))
		tc.sleepUntil(6 * minute)
		tc.fire("a")
		tc.sleepUntil(8 * minute)
		tc.silences.put("t", "a", time.Now(), tc.t0.Add(12*minute))
		tc.resolve("a")
		tc.sleepUntil(14 * minute)
		tc.expectResolves("night", 1)
	})
}

// Both routes know b, which is silenced throughout the night. If the night route reported the old end of a,
// the day route would not open the incident again.
func TestOldEndWaitsForAlertOfBothRoutes(t *testing.T) {
	conf := replaceOnce(dayAndNightConfig, `"00:05", end_time: "00:40"}`, `"00:00", end_time: "00:05"}, {start_time: "00:30", end_time: "00:40"}`)
	withCluster(t, 3, conf, func(tc *testCluster) {
		tc.fire("a", "b")
		tc.sleepUntil(7 * minute)
		tc.resolve("a")
		tc.sleepUntil(25 * minute)
		tc.silences.put("s", "b", time.Now(), tc.t0.Add(45*minute))
		tc.sleepUntil(55 * minute)
		tc.expectResolves("night", 0)
	})
}

// Two equal routes have different alerts. Prometheus still reposts the end of a when its silence ends, but by
// then b has the incident.
func TestRepostedEndWaitsForActiveAlert(t *testing.T) {
	without := func(team string) string {
		return routeTo("pager", ".+", "continue: true, routes: ["+routeTo("none", team, "")+"]")
	}
	withCluster(t, 3, incidentConfig(without("web")+without("db")), func(tc *testCluster) {
		tc.fire(dbAlert)
		tc.sleepUntil(2 * minute)
		tc.silences.put("s", "a", time.Now(), tc.t0.Add(10*minute))
		tc.fire(webAlert)
		tc.sleepUntil(5 * minute)
		tc.resolve(dbAlert)
		tc.sleepUntil(15 * minute)
		tc.expectResolves("pager", 0)
		tc.resolve(webAlert)
		tc.sleepUntil(18 * minute)
		tc.expectResolves("pager", 2)
	})
}

// keyFiles returns a directory with a file for each service, which holds the service's URL.
func keyFiles(t *testing.T, services ...string) (dir string) {
	dir = t.TempDir()
	for _, service := range services {
		if err := os.WriteFile(filepath.Join(dir, service), []byte("http://localhost/"+service), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// An old alert keeps firing at the first line. It does not hold the incident of an escalation with another key
// file. Neither does it after it has escalated through a receiver that has since lost its route.
func TestEscalationWithOwnKeyFile(t *testing.T) {
	conf := strings.ReplaceAll(`
route: {receiver: first, group_wait: 1s, group_interval: 1m}
receivers:
- {name: first, webhook_configs: [{url_file: DIR/first}]}
- {name: second, webhook_configs: [{url_file: DIR/second}]}
- {name: leads, webhook_configs: [{url_file: DIR/leads}]}`+tocsinSeparator+`
receivers:
  first: {escalate: [{after: 3m, to: leads}]}
  leads: {resolve_muted: true}`, "DIR", keyFiles(t, "first", "second", "leads"))
	switched := strings.NewReplacer("receiver: first", "receiver: second", "first:", "second:").Replace(conf)
	for name, c := range map[string]struct {
		silenceAt time.Duration
		edited    string
	}{
		"same receiver":                     {90 * sec, conf},
		"new receiver":                      {90 * sec, switched},
		"new receiver after the escalation": {5 * minute, switched},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, conf, func(tc *testCluster) {
				tc.fire("old")
				tc.sleepUntil(c.silenceAt)
				tc.silences.put("s", "old", time.Now(), tc.t0.Add(time.Hour))
				tc.edit(c.edited)
				for outage := 1; outage <= 2; outage++ {
					tc.fire("a")
					tc.sleepUntil(time.Since(tc.t0) + 6*minute)
					tc.resolve("a")
					tc.sleepUntil(time.Since(tc.t0) + 3*minute)
					tc.expectResolves("leads", outage)
				}
			})
		})
	}
}
