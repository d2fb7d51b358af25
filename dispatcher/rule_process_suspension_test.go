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

// A listing that waited during a stall can be the first to run. If it found that the source has timed out, the
// inhibitor would remember that at the next tick.
func TestQueryAfterAStallEndsNoInhibition(t *testing.T) {
	const inhibit = "inhibit_rules: [{source_matchers: [alertname=a], target_matchers: [alertname=b]}]\n"
	withCluster(t, 1, simpleConfig("1s", "2s", "4h")+inhibit, func(tc *testCluster) {
		n := tc.nodes[0]
		n.post(20*sec, "a")
		n.fire("b")
		tc.sleepUntil(2500 * ms)
		tc.expect("1s hook firing a")
		n.clockOffset.Store(int64(time.Minute))
		target := newAlert("b", n.now(), n.now().Add(time.Hour), n.now())
		if status := n.Status(&target, n.now()); len(status.InhibitedBy) == 0 {
			t.Errorf("Status() = %+v, want an inhibited alert", status)
		}
		tc.sleepUntil(10 * sec)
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
