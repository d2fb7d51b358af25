package dispatcher_test

import (
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
)

const powerAndHosts = `
route: {receiver: hook, group_by: [alertname], group_wait: 1s, group_interval: 10s, repeat_interval: 4h}
inhibit_rules:
- source_matchers: [alertname="power"]
  target_matchers: [alertname="host"]
receivers:
- name: hook
  webhook_configs: [{url: 'http://localhost/'}]
`

// If all sources of an isolated node go silent at once, its alerts do not time out, so inhibitions
// stay in effect.
func TestIsolatedNodeIgnoresTimeouts(t *testing.T) {
	for _, otherSourcePosts := range []bool{false, true} {
		withCluster(t, 1, powerAndHosts, func(tc *testCluster) {
			n := tc.nodes[0]
			n.post(60*sec, "power")
			n.post(200*sec, "host")
			tc.sleepUntil(5 * sec)
			tc.expect("1s hook firing power")
			partition(3, n)
			if otherSourcePosts {
				// Another source posts, so only the first source is gone.
				tc.sleepUntil(100 * sec)
				n.fire("other")
			}
			tc.sleepUntil(150 * sec)
			if otherSourcePosts {
				// Both groups tick at the same moment.
				got := tc.notifications()
				if len(got) != 2 || got[0].at != 101*sec || got[0].firing+got[1].firing != "hostother" && got[0].firing+got[1].firing != "otherhost" {
					t.Errorf("notified %v, want host and other, each at 1m41s", got)
				}
			} else {
				tc.expect()
			}
		})
	}
}

// I17: after a heal or a suspension, Raft may regain its quorum before the alerts are in sync.
// Until they are, timeouts are not notified, unless the exchange stays broken for too long.
func TestOutOfSyncNodeNotifiesNoTimeouts(t *testing.T) {
	for _, syncRecovers := range []bool{true, false} {
		var outOfSync atomic.Bool
		withCluster(t, 2, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
			n := tc.nodes[0]
			tc.nodes[1].ledger.mu.Lock()
			tc.nodes[1].ledger.rank = 1
			tc.nodes[1].ledger.mu.Unlock()
			n.post(15*sec, "a")
			tc.sleepUntil(12 * sec)
			outOfSync.Store(true)
			if syncRecovers {
				tc.sleepUntil(25 * sec)
				// The exchange shows that the alert still fires.
				n.fire("a")
				outOfSync.Store(false)
			}
			tc.sleepUntil(40 * sec)
			tc.expect("1s hook firing a")
			tc.sleepUntil(100 * sec)
			if syncRecovers {
				tc.expect()
			} else {
				tc.expect("51s hook resolved a")
			}
		}, func(o *dispatcher.Options) { o.InSync = func() bool { return !outOfSync.Load() } })
	}
}

// An alert that its source resolves is notified whether or not the node is in sync.
func TestOutOfSyncNodeNotifiesExplicitResolutions(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a")
		tc.sleepUntil(5 * sec)
		n.resolve("a")
		tc.sleepUntil(time.Minute)
		tc.expect("1s hook firing a", "11s hook resolved a")
	}, func(o *dispatcher.Options) { o.InSync = func() bool { return false } })
}

// If a timed-out alert is posted again between the tick and the end of the grace period, nothing is
// due, and the node does not keep claiming.
func TestTimedOutAlertReturnsDuringGracePeriod(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a")
		n.post(15*sec, "h")
		tc.sleepUntil(20 * sec)
		tc.expect("1s hook firing a,h")
		n.ledger.mu.Lock()
		n.ledger.latency = 500 * ms
		n.ledger.mu.Unlock()
		tc.sleepUntil(21*sec + 100*ms)
		n.Post([]alert.Alert{newAlert("h", tc.t0, time.Now().Add(time.Hour), time.Now())})
		before := tc.ledger.stats().grants
		tc.sleepUntil(30 * sec)
		tc.expect()
		if got := tc.ledger.stats().grants - before; got > 1 {
			t.Errorf("got %d claims with nothing to send, want at most 1", got)
		}
	})
}

// I1: an isolated node resolves no event that merely times out, but notifies each occurrence on time.
func TestIsolatedNodeNotifiesRecurringEvent(t *testing.T) {
	withCluster(t, 1, simpleConfig("30s", "5m", "4h"), func(tc *testCluster) {
		partition(3, tc.nodes[0])
		for _, at := range []time.Duration{minute, 13 * minute, 25 * minute} {
			tc.sleepUntil(at)
			tc.nodes[0].post(5*minute, "BackupFailed")
		}
		tc.sleepUntil(time.Hour)
		tc.expect("1m30s hook firing BackupFailed", "13m30s hook firing BackupFailed", "25m30s hook firing BackupFailed")
	})
}

// I10: a retry carries the occurrence that began after its tick, so the next tick does not repeat it.
func TestIsolatedNodeNotifiesRetriedOccurrenceOnce(t *testing.T) {
	withCluster(t, 1, simpleConfig("30s", "5m", "4h"), func(tc *testCluster) {
		partition(3, tc.nodes[0])
		tc.failUntil("hook", 2*minute, unavailable)
		tc.nodes[0].post(minute, "BackupFailed")
		tc.sleepUntil(90 * sec)
		tc.nodes[0].post(time.Hour, "BackupFailed")
		tc.sleepUntil(20 * minute)
		tc.expectMessages("hook firing BackupFailed")
	})
}

// The source's clock is three minutes ahead. Its alert does not recur when the node's clock gets there.
func TestFutureStartIsNotARecurrence(t *testing.T) {
	withCluster(t, 1, simpleConfig("10s", "1m", "4h"), func(tc *testCluster) {
		partition(3, tc.nodes[0])
		tc.nodes[0].Post([]alert.Alert{newAlert("a", tc.t0.Add(3*minute), tc.t0.Add(time.Hour), tc.t0)})
		tc.sleepUntil(10 * minute)
		tc.expectMessages("hook firing a")
	})
}
