package dispatcher_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
)

const (
	oneDay = 24 * time.Hour
	never  = 1000 * oneDay
)

// lastingFailures differ in what the ledger records. They are retried once per tick, which keeps a day cheap.
var lastingFailures = map[string]notify.Result{
	"unreachable": {Err: errRefused, Unsent: true},
	"rejected":    {Err: errRefused, Status: http.StatusNotFound},
	"in doubt":    {Err: errRefused, Status: http.StatusBadGateway},
}

// expectStored checks how many alerts each node holds after a garbage collection.
func (tc *testCluster) expectStored(want int) {
	tc.t.Helper()
	for _, n := range tc.nodes {
		n.store.GC(time.Now())
		if got := n.store.Len(); got != want {
			tc.t.Fatalf("at %v, %s holds %d alerts, want %d", time.Since(tc.t0), n.id, got, want)
		}
	}
}

// expectGivenUp checks that one alert was given up, and causes no more requests.
func (tc *testCluster) expectGivenUp() {
	tc.t.Helper()
	tc.expectStored(0)
	if got := gauge(tc.t, tc.nodes[0], "tocsin_deliveries_given_up_total"); got != 1 {
		tc.t.Errorf("%v alerts were counted as given up, want 1", got)
	}
	before := len(tc.requestTimes())
	time.Sleep(time.Hour)
	if n := len(tc.requestTimes()) - before; n > 0 {
		tc.t.Errorf("%d requests in the next hour, want none", n)
	}
}

// I29: an alert that the receiver never got is dropped soon after it was last owed.
func TestUndeliveredAlertIsGivenUp(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	yaml := simpleConfig("30s", "5m", "4h")
	events := map[string]func(*testCluster){
		"ticks":   func(*testCluster) {},
		"reload":  func(tc *testCluster) { tc.reloadUnchanged(yaml) },
		"restart": func(tc *testCluster) { tc.restartAll(yaml) },
	}
	for failureName, failure := range lastingFailures {
		for eventName, event := range events {
			t.Run(failureName+", "+eventName, func(t *testing.T) {
				withCluster(t, 3, yaml, func(tc *testCluster) {
					tc.failUntil("hook", never, failure)
					tc.fire("a")
					tc.sleepUntil(minute)
					event(tc)
					tc.resolve("a")
					tc.sleepUntil(32 * minute)
					tc.expectGivenUp()
				})
			})
		}
	}
}

// The usual cure for a broken receiver is to route around it, which leaves its incidents to a closer. If the
// new receiver is notified before the end, the closer first waits for their shared incident (I32).
func TestCloserGivesUp(t *testing.T) {
	for name, editAt := range map[string]time.Duration{"edit before the end": 50 * sec, "edit after the end": 65 * sec} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 1, incidentConfig(routeTo("pager", "db", "")), func(tc *testCluster) {
				tc.failUntil("pager", never, lastingFailures["rejected"])
				tc.fire(dbAlert)
				time.AfterFunc(minute, func() { tc.resolve(dbAlert) })
				tc.sleepUntil(editAt)
				tc.editRoutes(routeTo("chat", "db", ""))
				tc.sleepUntil(17 * minute)
				tc.expectGivenUp()
			})
		})
	}
}

// I29 holds although the ledger records no attempt.
func TestGivingUpWithoutQuorum(t *testing.T) {
	for name, failure := range lastingFailures {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 2, simpleConfig("30s", "5m", "4h"), func(tc *testCluster) {
				partition(5, tc.nodes...)
				tc.failUntil("hook", never, failure)
				tc.fire("a")
				tc.sleepUntil(minute)
				tc.resolve("a")
				tc.sleepUntil(32 * minute)
				tc.expectStored(0)
			})
		})
	}
}

// I29: the end of a delivered alert is retried for a day, even if the alert has fired again meanwhile.
func TestDeliveredEndIsRetriedForADay(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	for name, failure := range lastingFailures {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 1, simpleConfig("30s", "10m", "4h"), func(tc *testCluster) {
				tc.fire("a")
				tc.sleepUntil(minute)
				tc.expectMessages("hook firing a")
				tc.failUntil("hook", never, failure)
				tc.resolve("a")
				tc.sleepUntil(30 * minute)
				tc.fire("a")
				tc.sleepUntil(time.Hour)
				tc.resolve("a")
				tc.sleepUntil(oneDay + 59*minute)
				tc.expectStored(1)
				tc.sleepUntil(oneDay + 71*minute)
				tc.expectGivenUp()

				tc.respond = nil
				tc.fire("a")
				time.Sleep(minute)
				tc.expectMessages("hook firing a")
			})
		})
	}
}

// A group that is never quiet sheds its ended alerts, and never its firing ones.
func TestFiringAlertIsNeverGivenUp(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	withCluster(t, 1, simpleConfig("30s", "10m", "4h"), func(tc *testCluster) {
		tc.failUntil("hook", 26*time.Hour, lastingFailures["rejected"])
		tc.nodes[0].post(never, "lasting")
		tc.fire("a")
		tc.sleepUntil(2 * time.Hour)
		tc.expectStored(1)
		tc.sleepUntil(27 * time.Hour)
		tc.expectMessages("hook firing lasting")
	})
}

// The day counts from the first failure, so an end that had to wait for its incident is retried too.
func TestMutedEndOutlastsADay(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	withCluster(t, 1, simpleConfig("30s", "10m", "4h"), func(tc *testCluster) {
		tc.nodes[0].post(never, "a", "b")
		tc.sleepUntil(minute)
		tc.silences.put("1", "a", time.Now(), time.Now().Add(never))
		tc.silences.put("2", "b", time.Now(), time.Now().Add(never))
		tc.resolve("a")
		tc.sleepUntil(26 * time.Hour)
		tc.failUntil("hook", 28*time.Hour, lastingFailures["rejected"])
		tc.resolve("b")
		tc.sleepUntil(29 * time.Hour)
		tc.expectMessages("hook firing a,b", "hook resolved a,b")
	})
}

// I30: the working webhook gets each incident on time, and without the alerts of earlier ones.
func TestBrokenIntegrationAddsNoOldAlerts(t *testing.T) {
	withCluster(t, 3, simpleConfig("30s", "5m", "4h")+"  - url: "+failingURL, func(tc *testCluster) {
		for i := range 4 {
			name := fmt.Sprint("pod", i)
			start := time.Duration(i) * 7 * minute
			tc.fire(name)
			tc.sleepUntil(start + 31*sec)
			tc.expectMessages("hook firing " + name)
			tc.resolve(name)
			tc.sleepUntil(start + 7*minute)
			tc.expectMessages("hook resolved " + name)
		}
	})
}

// A node that was off for a week still has the resolved alerts of that time.
func TestOldEndIsNotNews(t *testing.T) {
	withCluster(t, 1, simpleConfig("30s", "5m", "4h"), func(tc *testCluster) {
		tc.fire("today")
		tc.sleepUntil(minute)
		end := time.Now().Add(-7 * oneDay)
		tc.nodes[0].Merge([]alert.Alert{newAlert("old", end.Add(-time.Hour), end, end)})
		tc.sleepUntil(20 * minute)
		tc.expectMessages("hook firing today")
	})
}

// restartAfterWeekend stops the only node, and starts it with its saved alerts 60 hours later.
func (tc *testCluster) restartAfterWeekend(yaml string) {
	old := tc.nodes[0]
	old.stop()
	tc.clearNotifications()
	time.Sleep(60 * time.Hour)
	tc.nodes = nil
	n := tc.addNode(0, 1)
	for r := range old.store.All() {
		n.Merge([]alert.Alert{alert.Restore(*r.Load(), time.Now(), false)})
	}
	n.apply(1, yaml)
}

// After a weekend, only the alert that is posted again is notified as firing.
func TestRestoredAlertDoesNotPage(t *testing.T) {
	yaml := withTocsinYAML("receivers: {hook: {escalate: [{after: 15m, to: leads}]}}")
	for name, prepare := range map[string]func(*testCluster){
		"repeat":   func(*testCluster) {},
		"reminder": func(tc *testCluster) { tc.silences.put("1", "gone", tc.t0.Add(30*sec), tc.t0.Add(time.Hour)) },
		"retry":    func(tc *testCluster) { tc.failUntil("hook", time.Hour, unavailable) },
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 1, yaml, func(tc *testCluster) {
				prepare(tc)
				tc.nodes[0].post(4*minute, "gone job=a", "lasting job=b")
				tc.sleepUntil(minute)
				tc.restartAfterWeekend(yaml)
				time.Sleep(minute)
				tc.expectMessages()
				tc.fire("lasting job=b")
				time.Sleep(10 * minute)
				tc.sortNotifications()
				tc.expectMessages("hook firing lasting", "leads firing lasting", "hook resolved gone")
			})
		})
	}
}

// Chat never reports a muted end, so its ledger entry must not keep the alert for a broken pager.
func TestWorkingIntegrationDoesNotKeepOldEnds(t *testing.T) {
	withCluster(t, 1, withoutResolved(simpleConfig("30s", "5m", "4h"))+"  - url: "+failingURL, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.silences.put("1", "a", time.Now(), time.Now().Add(never))
		tc.resolve("a")
		tc.sleepUntil(32 * minute)
		tc.expectGivenUp()
	})
}

// An alert ends while its receiver has another URL. The first URL gets that end if it is back within a
// day, and the alert's next firing in any case.
func TestDestinationComesBack(t *testing.T) {
	yaml := simpleConfig("30s", "5m", "100h")
	for away, want := range map[time.Duration][]string{
		time.Hour:      {"hook resolved a", "hook firing a"},
		25 * time.Hour: {"hook firing a"},
	} {
		withCluster(t, 1, yaml, func(tc *testCluster) {
			tc.fire("a")
			tc.sleepUntil(minute)
			tc.reloadUnchanged(strings.Replace(yaml, "http://localhost/", twinURL, 1))
			tc.resolve("a")
			tc.sleepUntil(away)
			tc.expectStored(len(want) - 1)
			tc.clearNotifications()
			tc.reloadUnchanged(yaml)
			time.Sleep(minute)
			tc.fire("a")
			time.Sleep(minute)
			tc.expectMessages(want...)
		})
	}
}
