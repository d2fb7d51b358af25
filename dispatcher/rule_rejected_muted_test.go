package dispatcher_test

import (
	"testing"
	"time"
)

// I34: a message omits a rejected alert while it is silenced. Its end must still block neither an end nor a page.
func TestSilencedRejectedAlertBlocksNothing(t *testing.T) {
	withCluster(t, 3, simpleConfig("10s", "1m", "4h"), func(tc *testCluster) {
		tc.rejectAlert("a", true, time.Hour, contentFailures["400"])
		tc.fire("a")
		tc.sleepUntil(2 * minute)
		tc.silences.put("s", "a", time.Now(), tc.t0.Add(9*minute))
		tc.fire("b")
		tc.sleepUntil(5 * minute)
		tc.resolve("a", "b")
		tc.sleepUntil(7 * minute)
		tc.expectMessages("hook firing b", "hook resolved b")
		tc.sleepUntil(10 * minute)
		tc.fire("b")
		tc.sleepUntil(11*minute + 15*sec)
		tc.expectMessages("hook firing b")
	})
}

// I32: the end of a rejected alert does not keep the incident of a silenced one open.
func TestRejectedAlertBlocksNoMutedEnd(t *testing.T) {
	withCluster(t, 3, simpleConfig("10s", "1m", "4h"), func(tc *testCluster) {
		tc.rejectAlert("a", true, time.Hour, contentFailures["400"])
		tc.fire("b")
		tc.sleepUntil(minute)
		tc.fire("a")
		tc.sleepUntil(3 * minute)
		tc.silences.put("sa", "a", time.Now(), tc.t0.Add(time.Hour))
		tc.silences.put("sb", "b", time.Now(), tc.t0.Add(time.Hour))
		tc.sleepUntil(5 * minute)
		tc.resolve("a", "b")
		tc.sleepUntil(8 * minute)
		tc.expectMessages("hook firing b", "hook resolved b")
	})
}
