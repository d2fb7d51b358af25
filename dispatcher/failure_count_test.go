package dispatcher_test

import (
	"context"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
)

func (tc *testCluster) counters() (notifications, failures int64) {
	for _, n := range tc.nodes {
		notifications += n.notifications.Load()
		failures += n.failures.Load()
	}
	return notifications, failures
}

func TestFailureCount(t *testing.T) {
	for name, c := range map[string]struct {
		result notify.Result
		lasts  time.Duration
		// failedBy is when the first failure must be counted. Zero means never.
		failedBy time.Duration
	}{
		"Retry-After":    {notify.Result{Retryable: true, RetryAfter: 5 * sec}, 3 * sec, 0},
		"short outage":   {notify.Result{Retryable: true}, 3 * minute, 0},
		"short downtime": {notify.Result{Retryable: true, Unsent: true}, 3 * minute, 0},
		"lasting outage": {notify.Result{Retryable: true}, 8 * minute, 7 * minute},
		"rejection":      {notify.Result{}, 3 * sec, 3 * sec},
	} {
		for mode, nodes := range map[string]int{"one node": 1, "three nodes": 3} {
			t.Run(name+", "+mode, func(t *testing.T) {
				withCluster(t, nodes, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
					c.result.Err = errRefused
					tc.respond = func(context.Context, int, *notify.Message) notify.Result {
						if time.Since(tc.t0) < c.lasts {
							return c.result
						}
						return notify.Result{}
					}
					tc.fire("a")
					tc.sleepUntil(c.failedBy)
					if _, failures := tc.counters(); c.failedBy > 0 && failures == 0 {
						t.Errorf("no failure is counted after %v", c.failedBy)
					}
					tc.sleepUntil(15 * minute)
					notifications, failures := tc.counters()
					if notifications-failures != 1 || c.failedBy == 0 && failures > 0 {
						t.Errorf("%d notifications and %d failures, want one delivery", notifications, failures)
					}
				})
			})
		}
	}
}
