package dispatcher_test

import (
	"testing"
	"time"
)

func TestPings(t *testing.T) {
	withCluster(t, 3, withTocsinYAML(prometheusBeat+"pings: [{receiver: snitch, heard: [prom], delivers: [hook]}]"), func(tc *testCluster) {
		expectPings := func(pings int, held string) {
			t.Helper()
			if got, gotHeld := tc.sentTo("snitch"), tc.nodes[1].Pings()[0].Held; len(got) != pings || gotHeld != held {
				t.Errorf("got %v, held %q; want %d pings, held %q", got, gotHeld, pings, held)
			}
			tc.clearNotifications()
		}
		tc.silences.put("all", "TocsinPing", tc.t0, tc.t0.Add(24*time.Hour))
		tc.postBeats(10*minute, "Watchdog job=eu")
		expectPings(11, "")
		tc.nodes[0].stop()
		tc.sleepUntil(20 * minute)
		expectPings(4, "heartbeat prom is lost")
		tc.postBeats(30*minute, "Watchdog job=eu")
		expectPings(10, "")
		tc.breakReceiver("hook", 0, time.Hour, failsWith("503"))
		tc.fire("a")
		tc.postBeats(40*minute, "Watchdog job=eu")
		expectPings(5, "a notification does not get through to hook")
	})
}
