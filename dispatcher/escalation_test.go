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

// extended returns a configuration with this tocsin.yml. All routes lead to hook.
func extended(tocsin string) string {
	yaml := simple("10s", "2m", "4h")
	for _, name := range []string{"leads", "boss", "sms", "snitch"} {
		yaml += "- {name: " + name + ", webhook_configs: [{url: 'http://localhost/'}]}\n"
	}
	return yaml + secondFile + tocsin
}

var (
	escalates = extended("receivers: {hook: {escalate: [{after: 15m, to: leads}, {after: 30m, to: boss}]}}")
	fallsBack = extended("receivers: {hook: {fallback: {after: 5m, to: sms}}}")
)

// restartAll replaces all nodes by new processes that have the same alerts.
func (r *rig) restartAll(yaml string) {
	old := r.nodes
	r.nodes = nil
	for i, was := range old {
		was.stop()
		n := r.add(i, len(old))
		for record := range was.store.All() {
			n.Merge([]alert.Alert{*record.Load()})
		}
		n.apply(1, yaml)
	}
}

// breakReceiver makes one receiver use this responder between two times.
func (r *rig) breakReceiver(receiver string, from, to time.Duration, answer func(context.Context, int, *notify.Message) notify.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.respond = func(ctx context.Context, n int, m *notify.Message) notify.Result {
		if at := time.Since(r.zero); m.Receiver == receiver && from <= at && at < to {
			return answer(ctx, n, m)
		}
		return notify.Result{}
	}
}

// sentTo returns a summary of each message to receiver.
func (r *rig) sentTo(receiver string) (all []string) {
	for _, t := range r.notifications() {
		if t.receiver == receiver {
			all = append(all, t.String())
		}
	}
	return all
}

func TestEscalatesStepByStep(t *testing.T) {
	withRig(t, 3, escalates, func(r *rig) {
		r.fire("a")
		r.until(20 * minute)
		if got := r.last().alerts[0].Alert.Annotations.Get("escalation"); got != "Nobody at hook acknowledged this within 15m." {
			t.Errorf("leads read %q", got)
		}
		r.fire("b")
		r.until(31 * minute)
		r.resolve("a", "b")
		r.until(2 * time.Hour)
		r.sort()
		r.expect("10s hook firing a", "15m10s leads firing a", "21m10s hook firing a,b", "21m10s leads firing a,b", "30m10s boss firing a,b",
			"32m10s boss resolved a,b", "32m10s hook resolved a,b", "32m10s leads resolved a,b")
		if left := r.nodes[0].Groups(dispatcher.GroupFilter{Resolved: true}); len(left) > 0 {
			t.Errorf("groups are left: %v", left)
		}
	})
}

// I22: how an event ten minutes after the alert's start affects the escalation timer.
func TestEscalationTimer(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(*rig, *acks)
		want    string
	}{
		"resolved":     {func(r *rig, _ *acks) { r.resolve("a") }, ""},
		"acknowledged": {func(r *rig, k *acks) { k.set(k.recordFor(r, time.Hour, "a")) }, ""},
		"acknowledged in the last second": {func(r *rig, k *acks) {
			r.until(15*minute + 9*sec)
			k.set(k.recordFor(r, time.Hour, "a"))
		}, ""},
		"the acknowledgement ends": {func(r *rig, k *acks) { k.set(k.recordFor(r, 10*minute, "a")) }, "35m10s leads firing a"},
		"the silence ends":         {func(r *rig, _ *acks) { r.silences.put("s", "a", r.zero, r.zero.Add(20*minute)) }, "35m10s leads firing a"},
		"a reload after the silence": {func(r *rig, _ *acks) {
			r.silences.put("s", "a", r.zero, r.zero.Add(20*minute))
			r.until(25 * minute)
			r.nodes[0].apply(1, escalates)
		}, "35m10s leads firing a"},
		"a new alert after the acknowledgement": {func(r *rig, k *acks) {
			k.set(k.recordFor(r, time.Hour, "a"))
			r.fire("b")
		}, "25m10s leads firing a,b"},
		"the sender dies": {func(r *rig, _ *acks) { r.nodes[0].stop() }, "15m10.5s leads firing a"},
		"all restart after a second message": {func(r *rig, _ *acks) {
			r.fire("b")
			r.until(13 * minute)
			r.restartAll(escalates)
		}, "15m10s leads firing a,b"},
		"a clock jumps": {func(r *rig, _ *acks) { r.nodes[0].shift.Store(int64(10 * minute)) }, "15m10s leads firing a"},
		"no quorum, and a heal": {func(r *rig, _ *acks) {
			partition(7, r.nodes...)
			r.until(20 * minute)
			for _, n := range r.nodes {
				n.regainQuorum()
			}
		}, "15m10s leads firing a"},
	} {
		t.Run(name, func(t *testing.T) {
			k := &acks{}
			withRig(t, 3, escalates, func(r *rig) {
				r.fire("a")
				r.until(10 * minute)
				c.happens(r, k)
				r.until(45 * minute)
				if got := fmt.Sprint(r.sentTo("leads")); got != "["+c.want+"]" {
					r.t.Errorf("leads got %s, want [%s]", got, c.want)
				}
			}, k.use)
		})
	}
}

// I22: acknowledgments are checked again after the grant.
func TestAcknowledgedWhileEscalationIsClaimed(t *testing.T) {
	k := &acks{}
	withRig(t, 1, escalates, func(r *rig) {
		r.fire("a")
		r.until(15 * minute)
		record := k.recordFor(r, time.Hour, "a")
		r.ledger.mu.Lock()
		r.ledger.onGrant = func() { k.set(record) }
		r.ledger.mu.Unlock()
		r.until(45 * minute)
		r.expect("10s hook firing a")
		if k.RecordRev() == 0 {
			t.Error("no claim was granted")
		}
	}, k.use)
}

// After an acknowledgment, a stage only gets resolved notifications for the alerts that it knows.
func TestAcknowledgedAfterEscalation(t *testing.T) {
	k := &acks{}
	withRig(t, 3, escalates, func(r *rig) {
		r.fire("a")
		r.until(16 * minute)
		r.clear()
		k.set(k.recordFor(r, time.Hour, "a"))
		r.fire("b")
		r.until(20 * minute)
		r.resolve("a", "b")
		r.until(time.Hour)
		r.sort()
		r.expect("17m10s hook firing a,b", "21m10s hook resolved a,b", "21m10s leads resolved a")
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

// twoSendersWithoutAQuorum leaves one node, at 5m, with its own overlay for a group and an older
// overlay from a dead node.
func (r *rig) twoSendersWithoutAQuorum() {
	partition(5, r.nodes...)
	r.fire("a")
	r.until(minute)
	r.nodes[0].stop()
	partition(5, r.nodes[1])
	r.fire("b")
	r.until(5 * minute)
	r.clear()
}
