package dispatcher_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
)

// withTocsinYAML returns a configuration with this tocsin.yml. All routes lead to the receiver
// "hook".
func withTocsinYAML(tocsin string) string {
	yaml := simpleConfig("10s", "2m", "4h")
	for _, name := range []string{"leads", "boss", "sms", "snitch"} {
		yaml += "- {name: " + name + ", webhook_configs: [{url: 'http://localhost/'}]}\n"
	}
	return yaml + tocsinSeparator + tocsin
}

var (
	escalationConfig = withTocsinYAML("receivers: {hook: {escalate: [{after: 15m, to: leads}, {after: 30m, to: boss}]}}")
	fallbackConfig   = withTocsinYAML("receivers: {hook: {fallback: {after: 5m, to: sms}}}")
)

// restartAll replaces all nodes by new processes that have the same alerts.
func (tc *testCluster) restartAll(yaml string) {
	old := tc.nodes
	tc.nodes = nil
	for i, oldNode := range old {
		oldNode.stop()
		n := tc.addNode(i, len(old))
		for record := range oldNode.store.All() {
			n.Merge([]alert.Alert{*record.Load()})
		}
		n.apply(1, yaml)
	}
}

// breakReceiver makes respond handle the requests to one receiver from t0+from until t0+to.
func (tc *testCluster) breakReceiver(receiver string, from, to time.Duration, respond func(context.Context, int, *notify.Message) notify.Result) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	tc.respond = func(ctx context.Context, n int, m *notify.Message) notify.Result {
		if at := time.Since(tc.t0); m.Receiver == receiver && from <= at && at < to {
			return respond(ctx, n, m)
		}
		return notify.Result{}
	}
}

// sentTo returns a summary of each message to receiver.
func (tc *testCluster) sentTo(receiver string) (all []string) {
	for _, t := range tc.notifications() {
		if t.receiver == receiver {
			all = append(all, t.String())
		}
	}
	return all
}

func TestEscalatesStepByStep(t *testing.T) {
	withCluster(t, 3, escalationConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(20 * minute)
		if got := tc.lastNotification().alerts[0].Alert.Annotations.Get("escalation"); got != "Nobody at hook acknowledged this within 15m." {
			t.Errorf("escalation annotation = %q, want it to name hook and 15m", got)
		}
		tc.fire("b")
		tc.sleepUntil(31 * minute)
		tc.resolve("a", "b")
		tc.sleepUntil(2 * time.Hour)
		tc.sortNotifications()
		tc.expect("10s hook firing a", "15m10s leads firing a", "21m10s hook firing a,b", "21m10s leads firing a,b", "30m10s boss firing a,b",
			"32m10s boss resolved a,b", "32m10s hook resolved a,b", "32m10s leads resolved a,b")
		if left := tc.nodes[0].Groups(dispatcher.GroupFilter{Resolved: true}); len(left) > 0 {
			t.Errorf("groups are left: %v", left)
		}
	})
}

// I22: how an event ten minutes after the alert's start affects the escalation timer.
func TestEscalationTimer(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*testCluster, *acks)
		want  string
	}{
		"resolved":     {func(tc *testCluster, _ *acks) { tc.resolve("a") }, ""},
		"acknowledged": {func(tc *testCluster, k *acks) { k.set(k.recordFor(tc, time.Hour, "a")) }, ""},
		"acknowledged in the last second": {func(tc *testCluster, k *acks) {
			tc.sleepUntil(15*minute + 9*sec)
			k.set(k.recordFor(tc, time.Hour, "a"))
		}, ""},
		"the acknowledgement ends": {func(tc *testCluster, k *acks) { k.set(k.recordFor(tc, 10*minute, "a")) }, "35m10s leads firing a"},
		"the silence ends":         {func(tc *testCluster, _ *acks) { tc.silences.put("s", "a", tc.t0, tc.t0.Add(20*minute)) }, "35m10s leads firing a"},
		"a reload after the silence": {func(tc *testCluster, _ *acks) {
			tc.silences.put("s", "a", tc.t0, tc.t0.Add(20*minute))
			tc.sleepUntil(25 * minute)
			tc.nodes[0].apply(1, escalationConfig)
		}, "35m10s leads firing a"},
		"a new alert after the acknowledgement": {func(tc *testCluster, k *acks) {
			k.set(k.recordFor(tc, time.Hour, "a"))
			tc.fire("b")
		}, "25m10s leads firing a,b"},
		"the sender dies": {func(tc *testCluster, _ *acks) { tc.nodes[0].stop() }, "15m10.5s leads firing a"},
		"all restart after a second message": {func(tc *testCluster, _ *acks) {
			tc.fire("b")
			tc.sleepUntil(13 * minute)
			tc.restartAll(escalationConfig)
		}, "15m10s leads firing a,b"},
		"a clock jumps": {func(tc *testCluster, _ *acks) { tc.nodes[0].clockOffset.Store(int64(10 * minute)) }, "15m10s leads firing a"},
		"no quorum, and a heal": {func(tc *testCluster, _ *acks) {
			partition(7, tc.nodes...)
			tc.sleepUntil(20 * minute)
			for _, n := range tc.nodes {
				n.regainQuorum()
			}
		}, "15m10s leads firing a"},
	} {
		t.Run(name, func(t *testing.T) {
			k := &acks{}
			withCluster(t, 3, escalationConfig, func(tc *testCluster) {
				tc.fire("a")
				tc.sleepUntil(10 * minute)
				c.event(tc, k)
				tc.sleepUntil(45 * minute)
				if got := fmt.Sprint(tc.sentTo("leads")); got != "["+c.want+"]" {
					tc.t.Errorf("leads got %s, want [%s]", got, c.want)
				}
			}, k.use)
		})
	}
}

// I22: acknowledgements are checked again after the grant.
func TestAcknowledgedWhileEscalationIsClaimed(t *testing.T) {
	k := &acks{}
	withCluster(t, 1, escalationConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(15 * minute)
		record := k.recordFor(tc, time.Hour, "a")
		tc.ledger.mu.Lock()
		tc.ledger.onGrant = func() { k.set(record) }
		tc.ledger.mu.Unlock()
		tc.sleepUntil(45 * minute)
		tc.expect("10s hook firing a")
		if k.RecordRev() == 0 {
			t.Error("no claim was granted")
		}
	}, k.use)
}

// After an acknowledgement, a stage only gets resolved notifications for the alerts that it knows.
func TestAcknowledgedAfterEscalation(t *testing.T) {
	k := &acks{}
	withCluster(t, 3, escalationConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(16 * minute)
		tc.clearNotifications()
		k.set(k.recordFor(tc, time.Hour, "a"))
		tc.fire("b")
		tc.sleepUntil(20 * minute)
		tc.resolve("a", "b")
		tc.sleepUntil(time.Hour)
		tc.sortNotifications()
		tc.expect("17m10s hook firing a,b", "21m10s hook resolved a,b", "21m10s leads resolved a")
	}, k.use)
}

func TestStages(t *testing.T) {
	got := dispatcher.Stages(map[string]config.Policy{
		"a": {Escalate: []config.Step{{After: minute, To: "b"}, {After: time.Hour, To: "c"}}, Fallback: &config.Step{After: sec, To: "b"}},
		"b": {Escalate: []config.Step{{After: minute, To: "c"}}, Fallback: &config.Step{After: sec, To: "d"}},
		"d": {Fallback: &config.Step{After: sec, To: "e"}},
	}, "a")
	const want = "[{b [Nobody at a acknowledged this within 1m. Nothing got through to a for 1s.]} {c [Nobody at a acknowledged this within 2m.]}" +
		" {d [Nothing got through to b for 1s.]} {e [Nothing got through to d for 1s.]}]"
	if fmt.Sprint(got) != want {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

// twoSendersWithoutAQuorum makes two nodes notify for one group without a quorum, and stops the
// first. It returns at t0+5m, when the remaining node has its own overlay and the older overlay of
// the dead node.
func (tc *testCluster) twoSendersWithoutAQuorum() {
	partition(5, tc.nodes...)
	tc.fire("a")
	tc.sleepUntil(minute)
	tc.nodes[0].stop()
	partition(5, tc.nodes[1])
	tc.fire("b")
	tc.sleepUntil(5 * minute)
	tc.clearNotifications()
}
