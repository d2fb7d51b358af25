package dispatcher_test

import (
	"testing"
	"time"
)

// I7: a silence that is committed before the grant applies to the message.
func TestSilenceBeforeGrantIsHonored(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.ledger.mu.Lock()
		n.ledger.latency = 200 * ms
		n.ledger.mu.Unlock()
		n.fire("a", "b")
		tc.sleepUntil(1100 * ms)
		tc.silences.put("s", "a", time.Now(), time.Now().Add(time.Hour))
		tc.sleepUntil(60 * sec)
		tc.expect("1.2s hook firing b")
		if e := onlyEntry(t, tc); len(e.Must) != 1 || e.Claim != nil {
			t.Errorf("entry = %+v, want one alert in Must and no claim", e)
		}
	})
}

// If a silence that is committed before the grant mutes all alerts, the claim is released and
// nothing is sent.
func TestSilenceOfEverythingReleases(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.ledger.mu.Lock()
		n.ledger.latency = 200 * ms
		n.ledger.mu.Unlock()
		n.fire("a")
		tc.sleepUntil(1100 * ms)
		tc.silences.put("s", "a", time.Now(), time.Now().Add(30*sec))
		tc.sleepUntil(20 * sec)
		tc.expect()
		if e := onlyEntry(t, tc); e.Claim != nil || len(e.Must)+len(e.Maybe) != 0 || tc.ledger.stats().grants != 1 {
			t.Errorf("entry = %+v after %d grants, want no claim and no alerts after one grant", e, tc.ledger.stats().grants)
		}
		if n.Pending() != 0 {
			t.Errorf("%d deliveries pending, want 0", n.Pending())
		}
		tc.sleepUntil(60 * sec)
		tc.expect("41.2s hook firing a")
	})
}

// I17: the retry of a resolved notification does not end a group that has a new alert by then.
func TestRetryDoesNotEndAGroupThatFiresAgain(t *testing.T) {
	withCluster(t, 1, simpleConfig("3m", "5m", "4h"), func(tc *testCluster) {
		tc.breakReceiver("hook", 4*minute, 10*minute, failsWith("503"))
		tc.fire("a")
		tc.sleepUntil(4 * minute)
		tc.resolve("a")
		tc.sleepUntil(9 * minute)
		tc.fire("b")
		tc.sleepUntil(20 * minute)
		tc.expect("3m0s hook firing a", "12m0s hook firing b resolved a")
	}, withHistory)
}

// A resolved alert that fires again during the claim is not notified as resolved.
func TestRefireBeforeGrant(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a", "b")
		tc.sleepUntil(5 * sec)
		n.ledger.mu.Lock()
		n.ledger.latency = 200 * ms
		n.ledger.mu.Unlock()
		n.resolve("a")
		tc.sleepUntil(11*sec + 100*ms)
		n.fire("a")
		tc.sleepUntil(100 * sec)
		tc.expect("1s hook firing a,b")
	})
}

// Only an end that the source has reported makes an alert outdated. One that is posted once always times out.
func TestRetryMarksOutdatedAlerts(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
		tc.failUntil("hook", 2*minute, unavailable)
		tc.fire("ended", "live")
		tc.nodes[0].post(30*sec, "once")
		tc.sleepUntil(30 * sec)
		tc.resolve("ended")
		tc.sleepUntil(4 * minute)
		first := tc.notifications()[0]
		if first.firing != "ended,live,once" {
			t.Errorf("notified %v, want all alerts as firing", first)
		}
		for _, a := range first.alerts {
			if name := a.Alert.Name(); a.Outdated != (name == "ended") {
				t.Errorf("%s: Outdated = %v", name, a.Outdated)
			}
		}
	})
}
