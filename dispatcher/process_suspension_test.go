package dispatcher_test

import (
	"testing"
	"time"
)

// Virtual time cannot suspend a process, so the wall clock jumps, as after a machine has slept.
func TestStallResolvesNothing(t *testing.T) {
	const inhibit = "inhibit_rules: [{source_matchers: [alertname=a], target_matchers: [alertname=b]}]\n"
	withCluster(t, 1, simpleConfig("1s", "2s", "4h")+inhibit, func(tc *testCluster) {
		n := tc.nodes[0]
		n.post(20*sec, "a")
		n.fire("b")
		tc.sleepUntil(2500 * ms)
		tc.expect("1s hook firing a")
		n.clockOffset.Store(int64(10 * time.Minute))
		tc.sleepUntil(20 * sec)
		n.post(20*sec, "a")
		tc.sleepUntil(39 * sec)
		tc.expect()
	})
}

func TestAlertResolvesAfterAStallIfItsSourceIsGone(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "2s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.post(20*sec, "a")
		tc.sleepUntil(1500 * ms)
		n.clockOffset.Store(int64(time.Minute))
		tc.sleepUntil(time.Minute)
		tc.expect("1s hook firing a", "23s hook resolved a")
	})
}
