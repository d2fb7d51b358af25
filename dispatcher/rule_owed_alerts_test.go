package dispatcher_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
)

// withoutResolved returns a configuration whose first webhook has no send_resolved, like Slack and mail.
func withoutResolved(yaml string) string {
	return replaceOnce(yaml, "  - url: http://localhost/\n", "  - {url: 'http://localhost/', send_resolved: false}\n")
}

// failUntil makes the requests to a receiver fail until t0+end.
func (tc *testCluster) failUntil(receiver string, end time.Duration, failure notify.Result) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	tc.respond = func(_ context.Context, _ int, m *notify.Message) notify.Result {
		if m.Receiver == receiver && time.Since(tc.t0) < end {
			return failure
		}
		return notify.Result{}
	}
}

var unavailable = notify.Result{Err: errRefused, Retryable: true, Status: http.StatusServiceUnavailable}

// I1: failed attempts outlive the alert, whatever happens to the nodes meanwhile.
func TestEndedAlertIsOwed(t *testing.T) {
	yaml := simpleConfig("10s", "2m", "4h")
	failures := map[string]notify.Result{
		"unreachable": {Err: errRefused, Retryable: true, Unsent: true},
		"rejected":    unavailable,
		"in doubt":    {Err: errRefused, Retryable: true, Status: http.StatusBadGateway},
		"permanent":   {Err: errRefused, Status: http.StatusForbidden},
	}
	events := map[string]func(*testCluster){
		"ticks":   func(*testCluster) {},
		"reload":  func(tc *testCluster) { tc.reloadUnchanged(yaml) },
		"restart": func(tc *testCluster) { tc.restartAll(yaml) },
		"no quorum": func(tc *testCluster) {
			tc.nodes[1].stop()
			tc.nodes[2].stop()
			partition(3, tc.nodes[0])
		},
	}
	for failureName, failure := range failures {
		for eventName, event := range events {
			t.Run(failureName+", "+eventName, func(t *testing.T) {
				withCluster(t, 3, yaml, func(tc *testCluster) {
					tc.failUntil("hook", 13*minute, failure)
					tc.fire("a")
					tc.sleepUntil(minute)
					tc.resolve("a")
					tc.sleepUntil(5 * minute)
					event(tc)
					tc.sleepUntil(30 * minute)
					tc.expectMessages("hook firing a", "hook resolved a")
				})
			})
		}
	}
}

func (tc *testCluster) reloadUnchanged(yaml string) {
	for _, n := range tc.nodes {
		n.apply(1, yaml)
	}
}

// I1: an alert is also owed if its tick had no attempt, here because the receiver asked for a pause.
func TestAlertWithoutAnAttemptIsOwed(t *testing.T) {
	yaml := withoutResolved(simpleConfig("1s", "10s", "4h"))
	for _, reloads := range []bool{false, true} {
		withCluster(t, 3, yaml, func(tc *testCluster) {
			tc.failUntil("hook", 5*sec, notify.Result{Err: errRefused, Retryable: true, RetryAfter: minute})
			tc.fire("a")
			tc.sleepUntil(8 * sec)
			tc.fire("b")
			tc.sleepUntil(12 * sec)
			tc.resolve("b")
			if reloads {
				tc.reloadUnchanged(yaml)
			}
			tc.sleepUntil(5 * minute)
			tc.expectMessages("hook firing a,b")
		})
	}
}

// I1: these are the ends of the retries.
func TestAlertIsNoLongerOwed(t *testing.T) {
	tests := []struct {
		name      string
		outage    time.Duration
		meanwhile func(*testCluster, *acks)
		want      []string
	}{
		{"too old", 16 * minute, func(*testCluster, *acks) {}, []string{"hook resolved a"}},
		{"acknowledged", 5 * minute, func(tc *testCluster, k *acks) { k.set(k.recordFor(tc, time.Hour, "a")) }, []string{"hook resolved a"}},
		{"silenced", 5 * minute, func(tc *testCluster, _ *acks) {
			tc.silences.put("1", "a", tc.t0.Add(270*sec), tc.t0.Add(time.Hour))
		}, nil},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			k := &acks{}
			withCluster(t, 3, simpleConfig("10s", "2m", "4h"), func(tc *testCluster) {
				tc.failUntil("hook", test.outage, unavailable)
				tc.fire("a")
				tc.sleepUntil(50 * sec)
				test.meanwhile(tc, k)
				tc.resolve("a")
				tc.sleepUntil(30 * minute)
				tc.expectMessages(test.want...)
			}, k.use)
		})
	}
}

// I1: a reload returns ended alerts to their group. One that ended under a silence pages nobody then,
// even if the silence is over.
func TestAlertThatEndedSilencedIsNotOwedAfterReload(t *testing.T) {
	yaml := withoutResolved(simpleConfig("10s", "1m", "4h"))
	withCluster(t, 3, yaml, func(tc *testCluster) {
		tc.failUntil("hook", 4*minute, unavailable)
		tc.fire("a", "b")
		tc.silences.put("1", "a", tc.t0.Add(30*sec), tc.t0.Add(3*minute))
		tc.sleepUntil(minute)
		tc.resolve("a")
		tc.sleepUntil(210 * sec)
		tc.reloadUnchanged(yaml)
		tc.sleepUntil(30 * minute)
		tc.expectMessages("hook firing b")
	})
}

// I1: a fallback learns of an alert that has ended, but nobody is escalated to for it.
func TestFallbackLearnsOfEndedAlert(t *testing.T) {
	yaml := withTocsinYAML("receivers: {hook: {fallback: {after: 5m, to: sms}, escalate: [{after: 3m, to: leads}]}}")
	withCluster(t, 3, yaml, func(tc *testCluster) {
		tc.failUntil("hook", 12*minute, unavailable)
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.resolve("a")
		tc.sleepUntil(11 * minute)
		tc.expect("5m10s sms firing a", "7m10s sms resolved a")
		tc.sleepUntil(30 * minute)
		tc.expectMessages("hook firing a", "hook resolved a")
	})
}

// I27: the next member learns of an alert that the previous one could not be notified of.
func TestOwedAlertIsHandedOver(t *testing.T) {
	withCluster(t, 3, rotationConfig("", ""), func(tc *testCluster) {
		tc.failUntil("ann", time.Hour, unavailable)
		tc.sleepUntil(15 * minute)
		tc.fire("a")
		tc.sleepUntil(16 * minute)
		tc.resolve("a")
		tc.sleepUntil(40 * minute)
		tc.expect("20m0s bob firing a", "22m0s bob resolved a")
	})
}

// I1: a late message does not make the next firing count as notified.
func TestAlertComesBackAfterLateMessage(t *testing.T) {
	for _, outage := range []time.Duration{3 * minute, 6 * minute} {
		withCluster(t, 3, withoutResolved(simpleConfig("30s", "5m", "4h")), func(tc *testCluster) {
			tc.failUntil("hook", outage, unavailable)
			tc.fire("a")
			tc.sleepUntil(5 * minute)
			tc.resolve("a")
			tc.sleepUntil(7 * minute)
			tc.expectMessages("hook firing a")
			tc.fire("a")
			tc.sleepUntil(30 * minute)
			tc.expect("7m30s hook firing a")
		})
	}
}

// I1: neither does the grace period, during which the end of the first firing cannot be recorded.
func TestAlertComesBackDuringGracePeriod(t *testing.T) {
	withCluster(t, 1, withoutResolved(simpleConfig("30s", "5m", "4h")), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(325 * sec)
		tc.resolve("a")
		tc.nodes[0].ledger.mu.Lock()
		tc.nodes[0].ledger.reachable, tc.nodes[0].ledger.voters = 2, 5
		tc.nodes[0].ledger.mu.Unlock()
		tc.nodes[0].loseQuorum()
		tc.sleepUntil(335 * sec)
		tc.fire("a")
		tc.sleepUntil(30 * minute)
		tc.expect("30s hook firing a", "6m5s hook firing a")
	})
}

// I1: an owed alert that comes back is notified again, also if its group has kept firing.
func TestOwedAlertComesBackInFiringGroup(t *testing.T) {
	withCluster(t, 3, withoutResolved(simpleConfig("10s", "2m", "4h")), func(tc *testCluster) {
		tc.failUntil("hook", 5*minute, unavailable)
		tc.fire("a", "b")
		tc.sleepUntil(minute)
		tc.resolve("a")
		tc.sleepUntil(15 * minute)
		tc.expectMessages("hook firing a,b")
		tc.fire("a")
		tc.sleepUntil(30 * minute)
		tc.expect("16m10s hook firing a,b")
	})
}

// A retry has the alert's current state. If that is a new firing, it needs no message of its own.
func TestOwedMessageCoversNextFiring(t *testing.T) {
	withCluster(t, 1, withoutResolved(simpleConfig("2m", "5m", "4h")), func(tc *testCluster) {
		tc.failUntil("hook", 8*minute, unavailable)
		tc.fire("a")
		tc.sleepUntil(3 * minute)
		tc.resolve("a")
		tc.sleepUntil(8*minute - sec)
		tc.fire("a")
		tc.sleepUntil(20 * minute)
		tc.expectMessages("hook firing a")
	})
}

// I1: an alert fires again at the instant of a flush, and only the second node in rank has it by then. It
// ends before that node's turn.
func TestAlertThatRecursAtTheFlush(t *testing.T) {
	withCluster(t, 2, simpleConfig("10s", "1m", "4h"), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.resolve("a")
		tc.sleepUntil(2 * minute)
		tc.clearNotifications()
		tc.fire("b")
		tc.breakReceiver("hook", 0, time.Hour, func(context.Context, int, *notify.Message) notify.Result {
			time.Sleep(10 * ms) // so that both nodes flush before the message is settled
			return notify.Result{}
		})
		flush := time.Now().Add(10 * sec)
		second := tc.nodes[1]
		second.Post([]alert.Alert{newAlert("a", flush, flush.Add(300*ms), second.now())})
		time.Sleep(20 * sec)
		tc.expectMessages("hook firing b", "hook firing a,b")
	})
}
