package dispatcher_test

import (
	"fmt"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

// I1: a late message does not delay the next one.
func TestRetryDoesNotDelayLaterMessages(t *testing.T) {
	withCluster(t, 3, simpleConfig("30s", "5m", "4h"), func(tc *testCluster) {
		tc.failUntil("hook", 3*minute, unavailable)
		tc.fire("a")
		tc.sleepUntil(5 * minute)
		tc.expectMessages("hook firing a")
		tc.fire("b")
		tc.sleepUntil(6 * minute)
		tc.fire("c")
		tc.sleepUntil(20 * minute)
		tc.expect("5m30s hook firing a,b", "10m30s hook firing a,b,c")
	})
}

// I1: as in Alertmanager, a reload flushes at once, so the next reload cannot discard an event.
func TestReloadsLoseNoEvent(t *testing.T) {
	yaml := withoutResolved(simpleConfig("5s", "60s", "4h"))
	withCluster(t, 1, yaml, func(tc *testCluster) {
		n := tc.nodes[0]
		n.post(minute, "a")
		tc.sleepUntil(10 * sec)
		n.post(minute, "b")
		tc.sleepUntil(25 * sec)
		tc.reloadUnchanged(yaml)
		tc.sleepUntil(35 * sec)
		n.post(minute, "c")
		tc.sleepUntil(100 * sec)
		tc.reloadUnchanged(yaml)
		tc.sleepUntil(10 * minute)
		tc.expect("5s hook firing a", "25s hook firing a,b", "1m25s hook firing c")
	})
}

// After a rolling restart, a busy group still gets one message for each group interval.
func TestRestartedNodesTickTogether(t *testing.T) {
	tests := []struct {
		name, yaml string
		// busyFrom is when new alerts begin to arrive.
		busyFrom time.Duration
		// isEmpty is set if the nodes get their alerts only after they have started.
		isEmpty bool
	}{
		{name: "busy", yaml: simpleConfig("10s", "2m", "4h")},
		{name: "quiet until then", yaml: simpleConfig("10s", "2m", "4h"), busyFrom: 7 * minute},
		{name: "empty nodes", yaml: simpleConfig("10s", "2m", "4h"), isEmpty: true},
		{name: "rotation", yaml: rotationConfig("escalate: [{after: 1h, to: leads}]", "")},
	}
	restarts := map[time.Duration]bool{280 * sec: true, 315 * sec: true, 350 * sec: true}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withCluster(t, 3, test.yaml, func(tc *testCluster) {
				tc.respond = succeedsAfter(7 * sec)
				tc.fire("first")
				for at := 5 * sec; at < 15*minute; at += 5 * sec {
					tc.sleepUntil(at + sec)
					if at >= test.busyFrom {
						tc.fire(fmt.Sprint("a", at))
					}
					if restarts[at] {
						tc.restartOldest(test.yaml, test.isEmpty)
					}
				}
				for _, n := range tc.notifications() {
					if n.at%(2*minute) != 17*sec {
						t.Errorf("%s notified at %v, between two ticks", n.node, n.at)
					}
				}
				if last := tc.lastNotification().at; last != 14*minute+17*sec {
					t.Errorf("last notified at %v, want 14m17s", last)
				}
			})
		})
	}
}

// restartOldest replaces the node that has run for the longest time.
func (tc *testCluster) restartOldest(yaml string, isEmpty bool) {
	old := tc.nodes[0]
	old.stop()
	tc.nodes = tc.nodes[1:]
	var alerts []alert.Alert
	for r := range old.store.All() {
		alerts = append(alerts, *r.Load())
	}
	n := tc.addNode(old.ledger.rank, old.ledger.numNodes)
	if !isEmpty {
		n.Merge(alerts)
	}
	n.apply(1, yaml)
	n.Merge(alerts)
}
