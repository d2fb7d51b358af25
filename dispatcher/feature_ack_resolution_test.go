package dispatcher_test

import (
	"fmt"
	"testing"
	"time"
)

// fireAgain posts an alert to all nodes with the start that it had at the beginning of the test.
func (tc *testCluster) fireAgain(spec string) {
	for _, n := range tc.nodes {
		n.postStarted(0, spec)
	}
}

// I22: an acknowledgement ends with its alert, even if that returns with its old start.
func TestAckEndsForAlertWithOldStart(t *testing.T) {
	noResolved := replaceOnce(oneStepConfig, "- url:", "- send_resolved: false\n    url:")
	byHand := func(tc *testCluster, _ *acks) { tc.resolve("a") }
	for name, c := range map[string]struct {
		conf  string
		acked []string
		// end happens after one minute, and a is back after five.
		end  func(*testCluster, *acks)
		want []string
	}{
		"resolved by hand": {oneStepConfig, []string{"a"}, byHand, []string{"20m10s leads firing a"}},
		"timed out":        {oneStepConfig, []string{"a"}, func(*testCluster, *acks) {}, []string{"20m10s leads firing a"}},
		"while silenced": {oneStepConfig, []string{"a"}, func(tc *testCluster, _ *acks) {
			tc.silences.put("s", "a", tc.t0, tc.t0.Add(3*minute))
			tc.resolve("a")
		}, []string{"20m10s leads firing a"}},
		"before all nodes restart": {oneStepConfig, []string{"a"}, func(tc *testCluster, k *acks) {
			tc.resolve("a")
			tc.sleepUntil(3 * minute)
			tc.restartAll(oneStepConfig, k.use)
		}, []string{"20m10s leads firing a"}},
		"beside another alert":          {oneStepConfig, []string{"a", "b"}, byHand, []string{"21m10s leads firing a,b"}},
		"without a message of that end": {noResolved, []string{"a", "b"}, byHand, []string{"21m10s leads firing a,b"}},
		"only the other alert ends": {oneStepConfig, []string{"a", "b"}, func(tc *testCluster, _ *acks) {
			tc.fireAgain("a")
			tc.resolve("b")
		}, nil},
		"between two flushes": {oneStepConfig, []string{"a"}, func(tc *testCluster, _ *acks) {
			tc.resolve("a")
			tc.sleepUntil(90 * sec)
			tc.fireAgain("a")
		}, nil},
		"acknowledged again": {oneStepConfig, []string{"a"}, func(tc *testCluster, k *acks) {
			tc.resolve("a")
			tc.sleepUntil(4 * minute)
			tc.fireAgain("a")
			k.set(append(k.all, k.recordFor(tc, time.Hour, "a"))...)
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			k := &acks{}
			withCluster(t, 2, c.conf, func(tc *testCluster) {
				for _, n := range tc.nodes {
					n.post(2*minute, "a")
					n.fire(c.acked[1:]...)
				}
				tc.sleepUntil(minute)
				k.set(k.recordFor(tc, time.Hour, c.acked...))
				c.end(tc, k)
				tc.sleepUntil(5 * minute)
				tc.fireAgain("a")
				tc.sleepUntil(30 * minute)
				tc.expectSentTo("leads", c.want...)
			}, k.use)
		})
	}
}

// I22: one server of a Prometheus pair briefly reports an end, which only a route that flushes often sees.
func TestOnlyEscalatingRouteEndsAck(t *testing.T) {
	k := &acks{}
	routes := "  routes: [{receiver: sms, group_interval: 2s, continue: true}, {receiver: hook}]\n  group_by:"
	withCluster(t, 2, replaceOnce(oneStepConfig, "  group_by:", routes), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		k.set(k.recordFor(tc, time.Hour, "a"))
		tc.resolve("a")
		tc.sleepUntil(minute + 5*sec)
		tc.fireAgain("a")
		tc.sleepUntil(30 * minute)
		tc.expectSentTo("hook", "10s hook firing a")
		tc.expectSentTo("leads")
	}, k.use)
}

// I22: without escalation, a route that flushes within seconds leaves a posted end to a slower one.
func TestFastRouteEndsNoAck(t *testing.T) {
	const conf = `
route:
  receiver: hook
  group_wait: 10s
  repeat_interval: 10m
  routes: [{receiver: hook, group_interval: %s, continue: true}, {receiver: %s, group_interval: 1h}]
receivers:
- {name: hook, webhook_configs: [{url: "http://localhost/"}]}
- {name: slow, webhook_configs: [{url: "http://localhost/"}]}
- {name: none}`
	for name, c := range map[string]struct {
		interval, other string
		timesOut, ends  bool
	}{
		"a log":                         {"2s", "slow", false, false},
		"a pager":                       {"1m", "slow", false, true},
		"a timeout":                     {"2s", "slow", true, true},
		"the other route notifies none": {"2s", "none", false, true},
	} {
		k := &acks{}
		withCluster(t, 1, fmt.Sprintf(conf, c.interval, c.other), func(tc *testCluster) {
			tc.nodes[0].post(2*minute, "a")
			tc.sleepUntil(minute)
			k.set(k.recordFor(tc, time.Hour, "a"))
			if !c.timesOut {
				tc.resolve("a")
			}
			tc.sleepUntil(5 * minute)
			tc.fireAgain("a")
			tc.sleepUntil(20 * minute)
			if got := tc.sentTo("hook"); len(got) < 3 || (len(got) > 3) != c.ends {
				t.Errorf("%s: notified %v, want a repeat: %v", name, got, c.ends)
			}
		}, k.use)
	}
}

// I22: the repeats resume if no route escalates.
func TestAckEndsWithoutEscalation(t *testing.T) {
	k := &acks{}
	withCluster(t, 1, simpleConfig("10s", "1m", "10m"), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		k.set(k.recordFor(tc, time.Hour, "a"))
		tc.resolve("a")
		tc.sleepUntil(5 * minute)
		tc.fireAgain("a")
		tc.sleepUntil(20 * minute)
		tc.expect("10s hook firing a", "1m10s hook resolved a", "5m10s hook firing a", "16m10s hook firing a")
	}, k.use)
}

// I22: a timeout means nothing on an isolated node, so it ends no acknowledgement for the others.
func TestIsolatedNodeEndsNoAck(t *testing.T) {
	k := &acks{}
	withCluster(t, 3, oneStepConfig, func(tc *testCluster) {
		for _, n := range tc.nodes {
			n.post(2*minute, "a")
		}
		tc.sleepUntil(minute)
		k.set(k.recordFor(tc, time.Hour, "a"))
		partition(7, tc.nodes[2])
		tc.nodes[0].fire("a")
		tc.nodes[1].fire("a")
		tc.sleepUntil(3 * minute)
		tc.nodes[2].fire("other job=other") // its time goes on
		tc.sleepUntil(10 * minute)
		if len(k.all) != 1 {
			t.Errorf("there are %d records, want only the acknowledgement", len(k.all))
		}
	}, k.use)
}
