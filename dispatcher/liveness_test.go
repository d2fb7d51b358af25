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
	for _, speaks := range []bool{false, true} {
		withRig(t, 1, powerAndHosts, func(r *rig) {
			n := r.nodes[0]
			n.post(60*sec, "power")
			n.post(200*sec, "host")
			r.until(5 * sec)
			r.expect("1s hook firing power")
			partition(3, n)
			if speaks {
				// Another source posts, so only the first source is gone.
				r.until(100 * sec)
				n.fire("other")
			}
			r.until(150 * sec)
			if speaks {
				// Both groups tick at the same moment.
				got := r.notifications()
				if len(got) != 2 || got[0].at != 101*sec || got[0].firing+got[1].firing != "hostother" && got[0].firing+got[1].firing != "otherhost" {
					t.Errorf("notified %v", got)
				}
			} else {
				r.expect()
			}
		})
	}
}

// I17: after a heal or a suspension, Raft may regain its quorum before the alerts are in sync.
// Until they are, timeouts are not notified, unless the exchange stays broken for too long.
func TestOutOfSyncNodeNotifiesNoTimeouts(t *testing.T) {
	for _, mends := range []bool{true, false} {
		var out atomic.Bool
		withRig(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
			n := r.nodes[0]
			r.nodes[1].ledger.mu.Lock()
			r.nodes[1].ledger.rank = 1
			r.nodes[1].ledger.mu.Unlock()
			n.post(15*sec, "a")
			r.until(12 * sec)
			out.Store(true)
			if mends {
				r.until(25 * sec)
				// The exchange shows that the alert still fires.
				n.fire("a")
				out.Store(false)
			}
			r.until(40 * sec)
			r.expect("1s hook firing a")
			r.until(100 * sec)
			if mends {
				r.expect()
			} else {
				r.expect("51s hook resolved a")
			}
		}, func(o *dispatcher.Options) { o.InSync = func() bool { return !out.Load() } })
	}
}

// An alert that its source resolves is notified whether or not the node is in sync.
func TestOutOfSyncNodeNotifiesExplicitResolutions(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.fire("a")
		r.until(5 * sec)
		n.resolve("a")
		r.until(time.Minute)
		r.expect("1s hook firing a", "11s hook resolved a")
	}, func(o *dispatcher.Options) { o.InSync = func() bool { return false } })
}

// If a timed-out alert is posted again between the tick and the end of the grace period, nothing is
// due, and the node does not keep claiming.
func TestTimedOutAlertReturnsDuringGracePeriod(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.fire("a")
		n.post(15*sec, "h")
		r.until(20 * sec)
		r.expect("1s hook firing a,h")
		n.ledger.mu.Lock()
		n.ledger.latency = 500 * ms
		n.ledger.mu.Unlock()
		r.until(21*sec + 100*ms)
		n.Post([]alert.Alert{newAlert("h", r.zero, time.Now().Add(time.Hour), time.Now())})
		before := r.ledger.stats().grants
		r.until(30 * sec)
		r.expect()
		if got := r.ledger.stats().grants - before; got > 1 {
			t.Errorf("%d needless claims", got)
		}
	})
}
