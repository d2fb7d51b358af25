package dispatcher_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
)

// rejectAlert makes the requests to "hook" fail until t0+end if they mention the alert with this name.
func (tc *testCluster) rejectAlert(name string, sendResolved bool, end time.Duration, failure notify.Result) {
	tc.breakReceiver("hook", 0, end, func(_ context.Context, _ int, m *notify.Message) notify.Result {
		if slices.ContainsFunc(m.Alerts, func(a notify.MessageAlert) bool {
			return a.Alert.Labels.Get("alertname") == name && (sendResolved || !a.Resolved)
		}) {
			return failure
		}
		return notify.Result{}
	})
}

var contentFailures = map[string]notify.Result{
	"500":    {Err: errRefused, Retryable: true, Status: http.StatusInternalServerError},
	"400":    {Err: errRefused, Status: http.StatusBadRequest},
	"502":    {Err: errRefused, Retryable: true, Status: http.StatusBadGateway},
	"closed": {Err: errRefused, Retryable: true},
	"unsent": {Err: errRefused, Unsent: true},
}

// forEachFailure runs f for each kind of failure, with and without send_resolved, on one and three nodes.
func forEachFailure(t *testing.T, f func(tc *testCluster, yaml string, sendResolved bool, failure notify.Result)) {
	for name, failure := range contentFailures {
		for _, sendResolved := range []bool{false, true} {
			for _, nodes := range []int{1, 3} {
				t.Run(fmt.Sprint(name, ",", sendResolved, ",", nodes), func(t *testing.T) {
					yaml := simpleConfig("30s", "5m", "4h")
					if !sendResolved {
						yaml = withoutResolved(yaml)
					}
					withCluster(t, nodes, yaml, func(tc *testCluster) { f(tc, yaml, sendResolved, failure) })
				})
			}
		}
	}
}

// I1: an ended alert that the receiver rejects delays neither a live alert nor its end, whenever that begins.
func TestRejectedLateAlertDelaysNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	for _, start := range []time.Duration{7 * minute, 12 * minute, 17 * minute, 22 * minute} {
		forEachFailure(t, func(tc *testCluster, _ string, sendResolved bool, failure notify.Result) {
			tc.rejectAlert("a", sendResolved, 48*time.Hour, failure)
			tc.fire("a")
			tc.sleepUntil(minute)
			tc.resolve("a")
			tc.sleepUntil(start)
			tc.fire("b")
			tc.sleepUntil(start + 32*sec)
			tc.expectMessages("hook firing b")
			tc.resolve("b")
			tc.sleepUntil(start + 5*minute + 32*sec)
			if sendResolved {
				tc.expectMessages("hook resolved b")
			}
			tc.fire("b")
			tc.sleepUntil(start + 6*minute + 4*sec)
			tc.expectMessages("hook firing b")

			tc.sleepUntil(40 * minute) // I29
			requests := len(tc.requestTimes())
			tc.sleepUntil(55 * minute)
			if more := len(tc.requestTimes()) - requests; more > 0 {
				tc.t.Errorf("%d requests after the alert should have been given up", more)
			}
		})
	}
}

// I1: the same holds for a live alert that was in the rejected messages.
func TestLiveAlertBesideRejectedOne(t *testing.T) {
	forEachFailure(t, func(tc *testCluster, _ string, sendResolved bool, failure notify.Result) {
		tc.rejectAlert("a", sendResolved, time.Hour, failure)
		tc.fire("a", "b")
		tc.sleepUntil(minute)
		tc.resolve("a")
		tc.sleepUntil(333 * sec)
		tc.expectMessages("hook firing b")
	})
}

// I2: the muted end of b waits while a is owed, so only the live part has it. The claim must cover it too, or the
// ledger could not put it in doubt.
func TestLivePartIsClaimed(t *testing.T) {
	withCluster(t, 3, simpleConfig("10s", "1m", "4h"), func(tc *testCluster) {
		tc.rejectAlert("a", true, time.Hour, contentFailures["500"])
		tc.fire("b")
		tc.sleepUntil(30 * sec)
		tc.fire("a")
		tc.sleepUntil(80 * sec)
		tc.silences.put("s", "b", time.Now(), tc.t0.Add(time.Hour))
		tc.resolve("a", "b")
		tc.sleepUntil(5 * minute)
		tc.expectMessages("hook firing b", "hook resolved b")
		if n := tc.ledger.stats().expiries; n > 0 {
			t.Errorf("%d claims have expired, want 0: the ledger refuses a settlement beyond its claim", n)
		}
	})
}

// I1: an alert stays owed after a message has withheld it, whatever happens to the nodes.
func TestWithheldAlertStaysOwed(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	events := map[string]func(*testCluster, string){
		"ticks":   func(*testCluster, string) {},
		"reload":  (*testCluster).reloadUnchanged,
		"restart": func(tc *testCluster, yaml string) { tc.restartAll(yaml) },
		"no quorum": func(tc *testCluster, _ string) {
			for _, n := range tc.nodes[1:] {
				n.stop()
			}
			partition(3, tc.nodes[0])
		},
	}
	for name, event := range events {
		t.Run(name, func(t *testing.T) {
			forEachFailure(t, func(tc *testCluster, yaml string, sendResolved bool, failure notify.Result) {
				tc.rejectAlert("a", sendResolved, 8*minute, failure)
				tc.fire("a")
				tc.sleepUntil(minute)
				tc.resolve("a")
				tc.sleepUntil(6 * minute)
				tc.fire("b")
				tc.sleepUntil(390*sec + 400*ms) // before the first attempt to send a with b
				event(tc, yaml)
				tc.sleepUntil(40 * minute)
				want := []string{"hook firing b", "hook firing a,b"}
				if sendResolved {
					want = append(want, "hook firing b resolved a")
				}
				tc.expectMessages(want...)
			})
		})
	}
}

// An outage splits no message.
func TestOutageLeavesLateAlertsInTheMessage(t *testing.T) {
	failures := maps.Clone(contentFailures)
	failures["503"] = unavailable
	for _, failure := range failures {
		for _, nodes := range []int{1, 3} {
			withCluster(t, nodes, simpleConfig("10s", "2m", "4h"), func(tc *testCluster) {
				tc.failUntil("hook", 200*sec+123*ms, failure)
				tc.fire("a", "b")
				tc.sleepUntil(minute)
				tc.resolve("a")
				tc.sleepUntil(30 * minute)
				tc.expectMessages("hook firing a,b", "hook firing b resolved a")
			})
		}
	}
}

// After an outage, an owed alert joins the open incident, and doesn't open another one.
func TestLateAlertJoinsOpenIncident(t *testing.T) {
	withCluster(t, 3, simpleConfig("10s", "2m", "4h"), func(tc *testCluster) {
		tc.fire("b")
		tc.sleepUntil(minute)
		tc.failUntil("hook", 5*minute, unavailable)
		tc.fire("a")
		tc.sleepUntil(3 * minute)
		tc.resolve("a", "b")
		tc.sleepUntil(20 * minute)
		tc.expectMessages("hook firing b", "hook firing a resolved b", "hook resolved a")
	})
}

// A node that has seen a refusal still honors the Retry-After that another node has got since.
func TestEndedAlertDoesNotCutRetryAfter(t *testing.T) {
	withCluster(t, 3, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		tc.respond = func(context.Context, int, *notify.Message) notify.Result {
			if time.Since(tc.t0) < minute {
				return contentFailures["500"]
			}
			return notify.Result{Err: errRefused, Retryable: true, Status: http.StatusTooManyRequests, RetryAfter: minute}
		}
		tc.fire("a", "b")
		tc.sleepUntil(75 * sec)
		requests := len(tc.requestTimes())
		tc.resolve("a")
		tc.sleepUntil(119 * sec)
		if more := len(tc.requestTimes()) - requests; more > 0 {
			tc.t.Errorf("%d requests before the end of Retry-After", more)
		}
	})
}

// One failure that passes is no reason to split a message.
func TestPassingFailureSplitsNoMessage(t *testing.T) {
	withCluster(t, 1, simpleConfig("10s", "2m", "4h"), func(tc *testCluster) {
		hasFailed := false
		tc.respond = func(context.Context, int, *notify.Message) notify.Result {
			switch {
			case time.Since(tc.t0) < 130*sec:
				return unavailable
			case hasFailed:
				return notify.Result{}
			}
			hasFailed = true
			return contentFailures["500"]
		}
		tc.fire("a", "b")
		tc.sleepUntil(minute)
		tc.resolve("a")
		tc.sleepUntil(30 * minute)
		tc.expectMessages("hook firing a,b", "hook firing b resolved a")
	})
}

// hangOn makes the requests to "hook" hang until t0+end if they have one of the alerts.
func (tc *testCluster) hangOn(end time.Duration, names ...string) {
	tc.breakReceiver("hook", 0, end, func(ctx context.Context, _ int, m *notify.Message) notify.Result {
		if !slices.ContainsFunc(m.Alerts, func(a notify.MessageAlert) bool { return slices.Contains(names, a.Alert.Labels.Get("alertname")) }) {
			return notify.Result{}
		}
		<-ctx.Done()
		return notify.Result{Err: ctx.Err(), Retryable: true}
	})
}

// I1: a live alert waits neither for a request that hangs on a late alert, nor for the timeout of the next.
func TestHangingLateAlertDelaysLittle(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	for _, nodes := range []int{1, 3} {
		for start := 10 * minute; start < 16*minute; start += 50 * sec {
			withCluster(t, nodes, simpleConfig("30s", "5m", "4h"), func(tc *testCluster) {
				tc.hangOn(time.Hour, "a")
				tc.fire("a")
				tc.sleepUntil(minute)
				tc.resolve("a")
				tc.sleepUntil(start)
				tc.fire("b")
				tc.sleepUntil(start + 85*sec)
				tc.expectMessages("hook firing b")
				tc.sleepUntil(time.Hour) // until no request hangs
			})
		}
	}
}

// A receiver acts on an aborted request too, so one that is merely slow must get its time.
func TestSlowReceiverIsNotCutOff(t *testing.T) {
	withCluster(t, 1, simpleConfig("10s", "2m", "4h"), func(tc *testCluster) {
		tc.breakReceiver("hook", 0, time.Hour, func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			if time.Since(tc.t0) < 3*minute {
				return notify.Result{Err: errRefused, Retryable: true, Unsent: true}
			}
			select {
			case <-time.After(14 * sec):
			case <-ctx.Done():
				t.Errorf("a request was aborted at %v", time.Since(tc.t0))
			}
			return notify.Result{Err: ctx.Err(), Retryable: true}
		})
		tc.fire("a", "b")
		tc.sleepUntil(minute)
		tc.resolve("a")
		tc.sleepUntil(30 * minute)
		tc.expectMessages("hook firing a,b", "hook firing b resolved a")
	})
}

// A receiver that hangs on everything is in an outage.
func TestHangingOutageSplitsNoMessage(t *testing.T) {
	for end := 5 * minute; end < 9*minute; end += 20 * sec {
		withCluster(t, 1, simpleConfig("10s", "2m", "4h"), func(tc *testCluster) {
			tc.hangOn(end, "a", "b")
			tc.fire("a", "b")
			tc.sleepUntil(minute)
			tc.resolve("a")
			tc.sleepUntil(30 * minute)
			tc.expectMessages("hook firing a,b", "hook firing b resolved a")
		})
	}
}

// I1: the back-off of a late alert delays no new one, although its node has forgotten the cause.
func TestLateAlertsBackoffAfterRestart(t *testing.T) {
	forEachFailure(t, func(tc *testCluster, yaml string, sendResolved bool, failure notify.Result) {
		tc.rejectAlert("a", sendResolved, time.Hour, failure)
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.resolve("a")
		tc.sleepUntil(6 * minute)
		tc.restartAll(yaml)
		tc.fire("b")
		tc.sleepUntil(6*minute + 34*sec)
		tc.expectMessages("hook firing b")
	})
}

// Diverts treats the alerts whose names begin with "team" as having a recipient each.
func (w *webhook) Diverts(_ context.Context, whole, part *notify.Message) bool {
	return len(part.Alerts) == 1 && strings.HasPrefix(whole.Alerts[0].Alert.Labels.Get("alertname"), "team")
}

// MayDivert is false, because the alerts of most tests have one recipient.
func (*webhook) MayDivert() bool { return false }

// I1: a late alert that would change the recipient is left out, although the receiver accepts everything.
func TestLateAlertRedirectsNothing(t *testing.T) {
	withCluster(t, 3, simpleConfig("10s", "2m", "4h"), func(tc *testCluster) {
		tc.rejectAlert("team-a", true, 3*minute, contentFailures["400"])
		tc.fire("team-a")
		tc.sleepUntil(minute)
		tc.resolve("team-a")
		tc.sleepUntil(3 * minute)
		tc.fire("team-b")
		tc.sleepUntil(30 * minute)
		tc.expectMessages("hook firing team-b", "hook firing team-a,team-b", "hook firing team-b resolved team-a")
	})
}
