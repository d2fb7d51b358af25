package dispatcher_test

import (
	"testing"
	"time"
)

// I34: b ends while a fires, and then a is silenced. Without send_resolved, Alertmanager notifies of the next firing
// of b if Prometheus has reposted its end during the silence.
func TestAlertReturnsBesideSilencedOne(t *testing.T) {
	for silenced, want := range map[time.Duration][]string{10 * minute: {"hook firing b"}, 20 * minute: nil} {
		for _, nodes := range []int{1, 3} {
			withCluster(t, nodes, withoutResolved(simpleConfig("10s", "1m", "4h")), func(tc *testCluster) {
				tc.fire("a", "b")
				tc.sleepUntil(2 * minute)
				tc.expectMessages("hook firing a,b")
				tc.resolve("b")
				tc.sleepUntil(silenced)
				tc.silences.put("s", "a", tc.t0, tc.t0.Add(time.Hour))
				tc.sleepUntil(30 * minute)
				tc.fire("b")
				tc.sleepUntil(35 * minute)
				tc.expectMessages(want...)
			})
		}
	}
}

// I34: b ends while a fires, and then a ends while the whole group is muted. Once the muting is over, a reposted end
// makes Alertmanager forget b. Tocsin's group is gone by then.
func TestAlertReturnsAfterGroupEndedMuted(t *testing.T) {
	for _, muted := range []time.Duration{5 * minute, 20 * minute} { // with and without reposts of b
		for _, nodes := range []int{1, 3} {
			withCluster(t, nodes, withoutResolved(simpleConfig("10s", "1m", "4h")), func(tc *testCluster) {
				tc.fire("a", "b")
				tc.sleepUntil(2 * minute)
				tc.expectMessages("hook firing a,b")
				tc.resolve("b")
				tc.sleepUntil(muted)
				for _, name := range []string{"a", "b"} {
					tc.silences.put(name, name, tc.t0.Add(muted), tc.t0.Add(muted+5*minute))
				}
				tc.resolve("a")
				tc.sleepUntil(30 * minute)
				tc.fire("b")
				tc.sleepUntil(35 * minute)
				tc.expectMessages("hook firing b")
			})
		}
	}
}
