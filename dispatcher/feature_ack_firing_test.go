package dispatcher_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

// exchangeAlerts lets each node merge the alerts of the others.
func (tc *testCluster) exchangeAlerts() {
	for _, from := range tc.nodes {
		for r := range from.store.All() {
			for _, to := range tc.nodes {
				to.Merge([]alert.Alert{*r.Load()})
			}
		}
	}
}

// postStarted posts an alert that started at t0+start, and fires for an hour from now.
func (n *node) postStarted(start time.Duration, spec string) {
	n.Post([]alert.Alert{newAlert(spec, n.cluster.t0.Add(start), n.now().Add(time.Hour), n.now())})
}

// I22: a node that has missed the end of an acknowledged alert does not extend the acknowledgement to
// the next firing.
func TestReturningNodeRevivesNoAck(t *testing.T) {
	k := &acks{}
	withCluster(t, 2, oneStepConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		k.set(k.recordFor(tc, time.Hour, "a"))
		away := tc.takeLastNode()
		tc.resolve("a")
		tc.sleepUntil(5 * minute)
		tc.fire("a")
		tc.sleepUntil(6 * minute)
		n := tc.restore(away, 2, k.use)
		tc.exchangeAlerts()
		n.apply(1, oneStepConfig)
		tc.sleepUntil(30 * minute)
		tc.expect("10s hook firing a", "2m10s hook resolved a", "5m10s hook firing a", "20m10s leads firing a")
	}, k.use)
}

// takeLastNode stops the last node, and removes it from tc.nodes.
func (tc *testCluster) takeLastNode() *node {
	last := len(tc.nodes) - 1
	n := tc.nodes[last]
	n.stop()
	tc.nodes = tc.nodes[:last]
	return n
}

// restore adds a node that has loaded the alerts of a stopped node from disk. It has no configuration yet.
func (tc *testCluster) restore(stopped *node, numNodes int, opts ...option) *node {
	n := tc.addNode(len(tc.nodes), numNodes, opts...)
	for r := range stopped.store.All() {
		n.Merge([]alert.Alert{alert.Restore(*r.Load(), n.now(), false)})
	}
	return n
}

// An acknowledgement lasts while its alert fires, although a later post has another start.
func TestAckOutlastsLaterStart(t *testing.T) {
	k := &acks{}
	for name, event := range map[string]func(*testCluster){
		"Prometheus restarts": func(tc *testCluster) {
			for _, n := range tc.nodes {
				n.postStarted(5*minute, "a")
			}
		},
		"Prometheus restarts behind a load balancer": func(tc *testCluster) { tc.nodes[1].postStarted(5*minute, "a") },
		"a new node hears the other server of a pair first": func(tc *testCluster) {
			tc.nodes[0].postStarted(0, "a")
			time.Sleep(sec)
			tc.takeLastNode()
			n := tc.addNode(1, 2, k.use)
			n.postStarted(30*sec, "a")
			tc.exchangeAlerts()
			n.apply(1, oneStepConfig)
		},
		"a post without startsAt is late": func(tc *testCluster) {
			posted := newAlert("a", time.Now(), time.Now().Add(time.Hour), time.Now())
			time.Sleep(alert.LateThreshold)
			for _, n := range tc.nodes {
				n.Post([]alert.Alert{posted})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			k.set()
			withCluster(t, 2, oneStepConfig, func(tc *testCluster) {
				tc.fire("a")
				tc.sleepUntil(minute)
				k.set(k.recordFor(tc, time.Hour, "a"))
				tc.sleepUntil(5 * minute)
				event(tc)
				tc.exchangeAlerts()
				tc.sleepUntil(30 * minute)
				tc.expect("10s hook firing a")
			}, k.use)
		})
	}
}

// A node that is cut off notices a lost heartbeat later than the others. After the partition, its
// alert does not count as a new firing.
func TestAckOfLostHeartbeatOutlastsPartition(t *testing.T) {
	k := &acks{}
	yaml := withTocsinYAML(prometheusBeat + "receivers: {hook: {escalate: [{after: 15m, to: leads}]}}")
	withCluster(t, 2, yaml, func(tc *testCluster) {
		cutOff := tc.nodes[1]
		tc.postBeats(minute, "Watchdog job=eu")
		partition(3, cutOff)
		tc.sleepUntil(6 * minute)
		tc.expect("5m11s hook firing HeartbeatLost")
		k.set(k.recordFor(tc, time.Hour, "HeartbeatLost heartbeat=prom job=eu"))
		tc.sleepUntil(16 * minute)
		cutOff.regainQuorum()
		tc.exchangeAlerts()
		tc.clearNotifications()
		tc.sleepUntil(40 * minute)
		tc.expect()
	}, k.use)
}
