package dispatcher_test

import (
	"testing"
	"time"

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

// I17: the other side of a partition puts a in doubt, but this node has delivered its end at the tick of the note.
func TestDeliveredEndIsNotHeld(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
		n, other := tc.nodes[0], tc.nodes[1]
		tc.gossip.partitioned = func(_, _ model.NodeID) bool { return true }
		partition(3, n)
		partition(3, other)
		tc.fire("a", "b")
		tc.sleepUntil(30 * sec)
		n.resolve("a")
		tc.sleepUntil(70 * sec)
		n.overlays.fetchFrom(other.overlays)
		other.stop()
		tc.nodes = tc.nodes[:1]
		tc.expectMessages("hook firing a,b", "hook firing a,b", "hook firing b resolved a")
		n.fire("a")
		tc.sleepUntil(10 * minute)
		tc.expectMessages("hook firing a,b")
	})
}
