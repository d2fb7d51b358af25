package dispatcher_test

import (
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

// withLoneNode runs a test on the only running node of three. The group ticks at 1s, and then every minute.
func withLoneNode(t *testing.T, extensions string, f func(tc *testCluster, n *node)) {
	t.Helper()
	conf := simpleConfig("1s", "1m", "4h")
	if extensions != "" {
		conf += tocsinSeparator + extensions
	}
	withCluster(t, 1, conf, func(tc *testCluster) {
		partition(3, tc.nodes[0])
		f(tc, tc.nodes[0])
	})
}

// I36: a times out, and is silenced two ticks later. Alertmanager had resolved it by then.
func TestHeldEndOutlastsASilence(t *testing.T) {
	for name, tt := range map[string]struct {
		extensions string
		// fires has the alerts that begin during the silence, two minutes apart.
		fires         []string
		during, after []string
	}{
		"it fires again":      {"", []string{"a"}, []string{"hook resolved a"}, []string{"hook firing a"}},
		"another alert fires": {"", []string{"b"}, []string{"hook resolved a", "hook firing b"}, nil},
		"both fire":           {"", []string{"a", "b"}, []string{"hook resolved a", "hook firing b"}, []string{"hook firing a,b"}},
		"without resolve_muted": {
			"receivers: {hook: {resolve_muted: false}}", []string{"a"}, nil, []string{"hook resolved a", "hook firing a"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLoneNode(t, tt.extensions, func(tc *testCluster, n *node) {
				n.post(30*sec, "a")
				tc.silences.put("s", "a", tc.t0.Add(150*sec), tc.t0.Add(10*minute))
				tc.sleepUntil(4 * minute)
				tc.expectMessages("hook firing a")
				for i, name := range tt.fires {
					n.fire(name)
					tc.sleepUntil(time.Duration(6+2*i) * minute)
				}
				tc.sleepUntil(10*minute - sec)
				tc.expectMessages(tt.during...)
				tc.sleepUntil(20 * minute)
				tc.expectMessages(tt.after...)
			})
		})
	}
}

// I36: while the end of a is held and silenced, a message about other alerts leaves it out.
func TestSilencedHeldEndOutlastsAMessage(t *testing.T) {
	withLoneNode(t, "", func(tc *testCluster, n *node) {
		n.post(30*sec, "a")
		n.fire("b")
		tc.silences.put("s", "a", tc.t0.Add(150*sec), tc.t0.Add(10*minute))
		tc.sleepUntil(50 * sec)
		n.fire("b")
		tc.sleepUntil(4 * minute)
		n.fire("c")
		tc.sleepUntil(6 * minute)
		tc.expectMessages("hook firing a,b", "hook firing b,c")
		n.fire("a")
		tc.sleepUntil(20 * minute)
		tc.expectMessages("hook firing b,c resolved a", "hook firing a,b,c")
	})
}

// I36: a flaps under its silence, which must not keep the node from noting the end of b.
func TestHeldEndBesideASilencedAlert(t *testing.T) {
	withLoneNode(t, "", func(tc *testCluster, n *node) {
		n.post(30*sec, "a")
		n.post(3*minute, "b")
		tc.silences.put("s", "a", tc.t0.Add(25*sec), tc.t0.Add(time.Hour))
		tc.sleepUntil(130 * sec)
		n.fire("a")
		tc.sleepUntil(6 * minute)
		tc.expectMessages("hook firing a,b")
		n.fire("b")
		tc.sleepUntil(20 * minute)
		tc.expectMessages("hook resolved b", "hook firing b")
	})
}

// I17: the other side of a partition puts a in doubt, but this node has delivered its end beside the held end of c.
func TestDeliveredEndIsNotHeld(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
		n, other := tc.nodes[0], tc.nodes[1]
		tc.gossip.partitioned = func(_, _ model.NodeID) bool { return true }
		partition(3, n)
		partition(3, other)
		tc.fire("a", "b")
		n.post(20*sec, "c")
		tc.sleepUntil(30 * sec)
		n.resolve("a")
		tc.sleepUntil(70 * sec)
		n.overlays.fetchFrom(other.overlays)
		other.stop()
		tc.nodes = tc.nodes[:1]
		tc.clearNotifications()
		n.fire("a")
		tc.sleepUntil(10 * minute)
		tc.expectMessages("hook firing a,b")
	})
}

// I17: no timeout is held, so the posted end is dropped if its alert returns while the message waits for the node's turn.
func TestPostedEndAloneIsNotHeld(t *testing.T) {
	withLoneNode(t, "", func(tc *testCluster, n *node) {
		n.ledger.mu.Lock()
		n.ledger.rank = 1
		n.ledger.mu.Unlock()
		n.fire("a")
		tc.sleepUntil(100 * sec)
		n.resolve("a")
		tc.sleepUntil(125 * sec)
		tc.expectMessages("hook firing a")
		n.fire("a")
		tc.sleepUntil(10 * minute)
		tc.expectMessages("hook firing a")
	})
}

// twoRoutesConfig leads all alerts to one service twice, with the given further settings of each route.
func twoRoutesConfig(first, second string) string {
	return `
route:
  receiver: second
  group_by: [job]
  group_wait: 1s
  group_interval: 1m
  routes: [{receiver: first, continue: true, ` + first + `}, {receiver: second, ` + second + `}]
time_intervals: [{name: night, time_intervals: [{times: [{start_time: "00:00", end_time: "00:03"}]}]}]
receivers:
- {name: first, webhook_configs: [{url: "http://localhost/"}]}
- {name: second, webhook_configs: [{url: "http://localhost/"}]}
`
}

// I32: no firing message follows the held end of a muted alert, so that end must leave an incident in use open.
func TestHeldEndOfAMutedAlertClosesNoNeededIncident(t *testing.T) {
	t.Run("another muted alert still fires", func(t *testing.T) {
		withLoneNode(t, "", func(tc *testCluster, n *node) {
			n.post(30*sec, "a")
			n.fire("b")
			tc.silences.put("s", "a", tc.t0.Add(150*sec), tc.t0.Add(10*minute))
			tc.silences.put("t", "b", tc.t0.Add(150*sec), tc.t0.Add(10*minute))
			tc.sleepUntil(4 * minute)
			n.fire("a")
			tc.sleepUntil(10*minute - sec)
			tc.expectMessages("hook firing a,b")
			tc.sleepUntil(20 * minute)
			tc.expectMessages("hook firing b resolved a", "hook firing a,b")
		})
	})
	t.Run("the day route has taken over", func(t *testing.T) {
		withCluster(t, 1, twoRoutesConfig("active_time_intervals: [night]", "mute_time_intervals: [night]"), func(tc *testCluster) {
			n := tc.nodes[0]
			partition(3, n)
			n.post(30*sec, "a")
			tc.sleepUntil(50 * sec)
			n.resolve("x job=other") // a post lets the node's timeouts run
			tc.sleepUntil(5 * minute)
			tc.expectMessages("first firing a")
			n.fire("a")
			tc.sleepUntil(20 * minute)
			tc.expectMessages("second firing a")
		})
	})
}

// The alert flaps between two ticks of the slow route, which must not act on the note of the fast one.
func TestHeldEndBelongsToItsGroup(t *testing.T) {
	var lags atomic.Bool
	withCluster(t, 1, twoRoutesConfig("group_interval: 10s", "group_interval: 5m"), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(11 * minute)
		tc.clearNotifications()
		lags.Store(true)
		tc.resolve("a")
		tc.sleepUntil(11*minute + 15*sec)
		lags.Store(false)
		tc.sleepUntil(12 * minute)
		tc.fire("a")
		tc.sleepUntil(30 * minute)
		tc.expectMessages("first resolved a", "first firing a")
	}, func(o *dispatcher.Options) { o.InSync = func() bool { return !lags.Load() } })
}
