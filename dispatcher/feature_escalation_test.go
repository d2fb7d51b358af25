package dispatcher_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/fsm/model"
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
func (tc *testCluster) restartAll(yaml string, options ...option) {
	old := tc.nodes
	tc.nodes = nil
	for i, oldNode := range old {
		oldNode.stop()
		n := tc.addNode(i, len(old), options...)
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
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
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
		"a short silence ends":     {func(tc *testCluster, _ *acks) { tc.silences.put("s", "a", tc.t0, tc.t0.Add(20*minute)) }, "20m10s leads firing a"},
		"a long silence ends":      {func(tc *testCluster, _ *acks) { tc.silences.put("s", "a", tc.t0, tc.t0.Add(28*minute)) }, "43m10s leads firing a"},
		"a reload after the silence": {func(tc *testCluster, _ *acks) {
			tc.silences.put("s", "a", tc.t0, tc.t0.Add(28*minute))
			tc.sleepUntil(33 * minute)
			tc.nodes[0].apply(1, escalationConfig)
		}, "43m10s leads firing a"},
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

// I22: the timer belongs to the group, so it outlasts the alerts that started it.
func TestEscalatesWhileAlertsAreReplaced(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		withCluster(t, 3, escalationConfig, func(tc *testCluster) {
			tc.fire("p0")
			for i := range 4 {
				tc.sleepUntil(time.Duration(i+1)*4*minute - minute)
				if restarts && i == 2 {
					tc.restartAll(escalationConfig)
					synctest.Wait() // the first tick must not read the group between the two posts
				}
				tc.fire(fmt.Sprint("p", i+1)) // first, so that no tick sees the group without a firing alert
				tc.resolve(fmt.Sprint("p", i))
			}
			tc.sleepUntil(16 * minute)
			if got := fmt.Sprint(tc.sentTo("leads")); got != "[15m10s leads firing p4]" {
				t.Errorf("with restarts %v, leads got %s, want p4 at 15m10s", restarts, got)
			}
		})
	}
}

// pausesConfig escalates after 15 minutes. The alert "down" inhibits "a", and a time interval mutes
// the group from 00:20 to 00:40.
var pausesConfig = replaceOnce(
	replaceOnce(withTocsinYAML("receivers: {hook: {escalate: [{after: 15m, to: leads}]}}"),
		"  group_wait", "  routes: [{matchers: [alertname=down], receiver: sms}, {mute_time_intervals: [night]}]\n  group_wait"),
	"\nreceivers:\n", `
inhibit_rules: [{source_matchers: [alertname=down], target_matchers: [alertname=a]}]
time_intervals: [{name: night, time_intervals: [{times: [{start_time: '00:20', end_time: '00:40'}]}]}]
receivers:
`)

// I22: after an escalated group was acknowledged, or muted for long, the first receiver is notified again,
// and the second escalation follows a full step later. Restarts change nothing.
func TestEscalationStartsOver(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	const (
		unmuted = "This is no longer silenced, inhibited or muted."
		nobody  = "Nobody at hook acknowledged this within 15m."
	)
	for name, c := range map[string]struct {
		// pause is called at 20m. The pause ends at 40m.
		pause               func(*testCluster, *acks)
		reason              model.Reason
		reminder, escalated string
	}{
		"acknowledgement": {
			func(tc *testCluster, k *acks) { k.set(k.recordFor(tc, 20*minute, "a")) },
			model.ReasonAckEnded, "ann's acknowledgement ended.", "ann's acknowledgement ended, and nobody at hook acknowledged this again within 15m.",
		},
		"silence": {
			func(tc *testCluster, _ *acks) { tc.silences.put("s", "a", time.Now(), time.Now().Add(20*minute)) },
			model.ReasonUnmuted, unmuted, nobody,
		},
		"inhibition": {
			func(tc *testCluster, _ *acks) { tc.fire("down"); tc.sleepUntil(40 * minute); tc.resolve("down") },
			model.ReasonUnmuted, unmuted, nobody,
		},
		"time interval": {func(*testCluster, *acks) {}, model.ReasonUnmuted, unmuted, nobody},
	} {
		for _, restartAt := range []time.Duration{0, 40*minute + sec, 45 * minute} {
			t.Run(fmt.Sprint(name, "/restart=", restartAt), func(t *testing.T) {
				yaml, k := pausesConfig, &acks{}
				if name != "time interval" {
					yaml = replaceOnce(yaml, "'00:20', end_time: '00:40'", "'11:00', end_time: '11:30'")
				}
				withCluster(t, 3, yaml, func(tc *testCluster) {
					tc.fire("a")
					tc.sleepUntil(20 * minute)
					tc.expect("10s hook firing a", "15m10s leads firing a")
					c.pause(tc, k)
					if restartAt > 0 {
						tc.sleepUntil(restartAt)
						tc.restartAll(yaml, k.use)
					}
					tc.sleepUntil(60 * minute)
					got := slices.DeleteFunc(tc.notifications(), func(n notification) bool { return n.receiver == "sms" })
					if len(got) != 2 || got[0].receiver != "hook" || got[0].at < 40*minute || got[0].at > 42*minute || got[1].at != got[0].at+15*minute {
						tc.t.Fatalf("got %v, want hook soon after 40m, and leads 15m later", got)
					}
					if text := got[0].alerts[0].Alert.Annotations.Get("reminder"); got[0].reason != c.reason || text != c.reminder {
						tc.t.Errorf("hook got %q because of %v, want %q because of %v", text, got[0].reason, c.reminder, c.reason)
					}
					if e := got[1].escalation; e.Since != model.MillisOf(tc.t0.Add(got[0].at)) {
						tc.t.Errorf("the escalation counts from %v, want from the reminder", e.Since.Time())
					}
					if text := got[1].alerts[0].Alert.Annotations.Get("escalation"); got[1].reason != model.ReasonEscalatedAgain || text != c.escalated {
						tc.t.Errorf("leads got %q because of %v, want %q", text, got[1].reason, c.escalated)
					}
				}, k.use)
			})
		}
	}
}

// As in Alertmanager, the end of a silence causes no notification of known alerts. Only escalation
// changes that.
func TestNoReminderWithoutEscalation(t *testing.T) {
	withCluster(t, 1, fallbackConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.silences.put("s", "a", tc.t0.Add(minute), tc.t0.Add(20*minute))
		tc.sleepUntil(30 * minute)
		tc.expect("10s hook firing a")
	})
}

// Until a silence or an acknowledgement ends, the next notification to each receiver comes exactly
// when the outlook says, whatever happened to the group before.
func TestEscalationOutlookComesTrue(t *testing.T) {
	yaml := replaceOnce(withTocsinYAML("receivers: {hook: {escalate: [{after: 100s, to: leads}, {after: 4m, to: boss}]}}"), "2m", "45s")
	for seed := range uint64(30) {
		k, rng := &acks{}, rand.New(rand.NewPCG(seed, 0))
		withCluster(t, 1, yaml, func(tc *testCluster) {
			random := func(limit int) time.Duration { return time.Duration(1+rng.IntN(limit)) * sec }
			n, names := tc.nodes[0], []string{"a0"}
			var records []model.Record
			var steps []string
			var ends []time.Duration // of the silences and acknowledgements
			n.post(24*time.Hour, "a0")
			tc.sleepUntil(minute)
			for i := range rng.IntN(5) {
				tc.sleepUntil(time.Since(tc.t0) + random(200))
				duration, kind := random(300), rng.IntN(4)
				steps = append(steps, fmt.Sprint(time.Since(tc.t0), " ", []string{"ack", "ack one", "silence", "fire"}[kind], " ", duration))
				ends = append(ends, time.Since(tc.t0)+duration)
				switch kind {
				case 0:
					records = append(records, k.recordFor(tc, duration, names...))
				case 1:
					name := names[rng.IntN(len(names))]
					records = append(records, k.recordFor(tc, duration, name))
				case 2:
					for _, name := range names {
						tc.silences.put(fmt.Sprint(name, i), name, time.Now(), time.Now().Add(duration))
					}
				default:
					names = append(names, fmt.Sprint("a", len(names)))
					n.post(24*time.Hour, names[len(names)-1])
				}
				k.set(slices.Clone(records)...)
			}
			tc.sleepUntil(time.Since(tc.t0) + 45*sec + random(60) + sec/2)
			horizon := time.Since(tc.t0) + 15*minute
			for _, end := range ends {
				if end > time.Since(tc.t0)-45*sec { // the timer starts at the next tick
					horizon = min(horizon, end)
				}
			}
			if horizon < time.Since(tc.t0) {
				return
			}
			g := &n.Groups(dispatcher.GroupFilter{})[0]
			outlooks := n.Outlook(g)
			for _, e := range n.Escalations(g) {
				outlooks = append(outlooks, e.Outlooks...)
			}
			tc.clearNotifications()
			now := time.Since(tc.t0)
			tc.sleepUntil(horizon - ms)
			for _, o := range outlooks {
				got := slices.DeleteFunc(tc.notifications(), func(n notification) bool { return n.receiver != o.Key.Receiver })
				at := o.Next.Sub(tc.t0)
				if predicted := !o.Next.IsZero() && at < horizon; predicted != (len(got) > 0) || predicted && got[0].at != at {
					t.Errorf("seed %d, %q: at %v, %s was to be notified at %v because of %v, but got %v", seed, steps, now, o.Key.Receiver, at, o.Reason, got)
				}
			}
		}, k.use)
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
	got := escalation.Stages(map[string]config.Policy{
		"a": {Escalate: []config.Step{{After: minute, To: "b"}, {After: time.Hour, To: "c"}}, Fallback: &config.Fallback{After: sec, To: "b"}},
		"b": {Escalate: []config.Step{{After: minute, To: "c"}}, Fallback: &config.Fallback{After: sec, To: "d"}},
		"d": {Fallback: &config.Fallback{After: sec, To: "e"}},
	}, "a")
	const want = "[{b [{false a 1m0s []   0s} {true a 1s []   0s}]} {c [{false a 2m0s []   0s}]} {d [{true b 1s []   0s}]} {e [{true d 1s []   0s}]}]"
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
