package dispatcher_test

import (
	"fmt"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Each test in this file covers a known weakness of Alertmanager: first those of a single process,
// then those of a cluster.

func TestRefireAfterResolveUnderSilenceNotifies(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.fire("a")
		r.until(2 * sec)
		r.expect("1s hook firing a")
		r.silences.put("s", "a", time.Now(), time.Now().Add(20*sec))
		r.until(5 * sec)
		n.resolve("a")
		r.until(30 * sec)
		r.expect()
		n.fire("a")
		r.until(32 * sec)
		r.expect("31s hook firing a")
		r.until(3600 * sec)
		r.expect()
	})
}

// As above, while another alert of the group keeps firing.
func TestRefireInOpenGroupNotifies(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.fire("a", "b")
		r.until(2 * sec)
		r.silences.put("s", "a", time.Now(), time.Now().Add(20*sec))
		r.until(5 * sec)
		n.resolve("a")
		r.until(30 * sec)
		r.expect("1s hook firing a,b")
		n.fire("a")
		r.until(3600 * sec)
		r.expect("31s hook firing a,b")
	})
}

// As above, with a restart in between. What the receiver knows is in the ledger, not in the
// process.
func TestRefireAfterRestartNotifies(t *testing.T) {
	conf := simple("1s", "10s", "4h")
	withRig(t, 1, conf, func(r *rig) {
		n := r.nodes[0]
		n.fire("a")
		r.until(2 * sec)
		r.expect("1s hook firing a")
		r.silences.put("s", "a", time.Now(), time.Now().Add(20*sec))
		n.resolve("a")
		r.until(15 * sec)
		n.stop()
		again := r.add(0, 1)
		r.nodes = r.nodes[1:]
		again.apply(1, conf)
		r.until(30 * sec)
		again.fire("a")
		r.until(40 * sec)
		r.expect("31s hook firing a")
	})
}

// Inhibited and time-muted alerts are treated like silenced ones.
func TestRefireAfterResolveUnderInhibitionNotifies(t *testing.T) {
	conf := simple("1s", "10s", "4h") + `
inhibit_rules:
- source_matchers: [alertname = source]
  target_matchers: [alertname = a]
`
	withRig(t, 1, conf, func(r *rig) {
		n := r.nodes[0]
		n.fire("a")
		r.until(2 * sec)
		n.fire("source job=other")
		r.until(4 * sec)
		n.resolve("a")
		r.until(15 * sec)
		n.resolve("source job=other")
		r.until(30 * sec)
		r.expect("1s hook firing a", "3s hook firing source", "23s hook resolved source")
		n.fire("a")
		r.until(40 * sec)
		r.expect("31s hook firing a")
	})
}

func TestGroupsShareTheStoredAlert(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		for i := range 1000 {
			spec := fmt.Sprintf("a%d job=j%d", i, i%10)
			go n.fire(spec)
			go func() {
				time.Sleep(time.Nanosecond)
				n.resolve(spec)
			}()
		}
		r.until(30 * sec)
		r.expect()
		if gs := n.Groups(allGroups); len(gs) != 0 {
			t.Errorf("%d groups left", len(gs))
		}
	})
}

func TestReloadDoesNotCancelSends(t *testing.T) {
	conf := simple("1s", "10s", "4h")
	withRig(t, 1, conf, func(r *rig) {
		n := r.nodes[0]
		r.respond = sleeps(2 * sec)
		n.fire("a")
		r.until(2 * sec)
		r.ledger.setConfig(2)
		n.apply(2, conf)
		r.until(60 * sec)
		r.expect("3s hook firing a")
	})
}

func TestStopWaitsForSendsAndSettles(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		r.respond = sleeps(2 * sec)
		n.fire("a")
		r.until(2 * sec)
		n.stop()
		r.expect("3s hook firing a")
		if len(r.ledger.stats().history) != 1 || r.ledger.stats().history[0].Outcome != model.OutcomeSent {
			t.Errorf("history %+v", r.ledger.stats().history)
		}
	})
}

func TestSiblingRoutesKeepTheirOwnLog(t *testing.T) {
	conf := `
route:
  receiver: root
  group_wait: 1s
  group_interval: 10s
  repeat_interval: 1h
  routes:
  - receiver: hook
    matchers: [job = x]
    group_by: [job]
    continue: true
  - receiver: hook
    matchers: [job = x]
    group_by: [job]
receivers:
- name: root
- name: hook
  webhook_configs: [{url: http://localhost/}]
`
	withRig(t, 1, conf, func(r *rig) {
		r.nodes[0].fire("a job=x")
		r.until(60 * sec)
		r.expect("1s hook firing a", "1s hook firing a")
	})
}

func TestInhibitedFromTheFirstFlush(t *testing.T) {
	conf := simple("0s", "10s", "4h") + `
inhibit_rules:
- source_matchers: [sev = critical]
  target_matchers: [sev = warning]
  equal: [job]
`
	withRig(t, 1, conf, func(r *rig) {
		n := r.nodes[0]
		for i := range 200 {
			job := fmt.Sprintf(" job=j%d", i)
			n.fire("target sev=warning"+job, "source sev=critical"+job)
		}
		r.until(5 * sec)
		if len(r.notifications()) != 200 {
			t.Errorf("%d messages, want 200", len(r.notifications()))
		}
		for _, m := range r.notifications() {
			if m.firing != "source" {
				t.Errorf("notified %v", m)
			}
		}
	})
}

// A resolved alert reaches only one node. The alert exchange is not part of this package, but the
// node with the older state must not notify the alert again before it receives the update.
func TestLaterUpdateWinsOnEveryNode(t *testing.T) {
	withRig(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
		r.fire("a")
		r.until(2 * sec)
		r.nodes[0].resolve("a")
		// The exchange brings the state to the other node.
		rec, _ := r.nodes[0].store.Get(alert.NewLabels(labelsOf("a")).Hash())
		r.nodes[1].Merge([]alert.Alert{*rec.Load()})
		r.until(60 * sec)
		r.expect("1s hook firing a", "11s hook resolved a")
	})
}

func TestSlowReceiverIsNotifiedOnce(t *testing.T) {
	withRig(t, 3, simple("1s", "10s", "4h"), func(r *rig) {
		// The receiver is slower than the peer timeout, the lease and the group interval, while the
		// leader stays reachable.
		r.respond = sleeps(9 * sec)
		r.fire("a")
		r.until(60 * sec)
		r.expect("10s hook firing a")
		if r.ledger.stats().expiries != 0 {
			t.Errorf("%d claims expired", r.ledger.stats().expiries)
		}
	})
}

func TestSilenceExtensionMutesKnownAlerts(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "15s"), func(r *rig) {
		n := r.nodes[0]
		r.silences.put("s", "a", time.Now(), time.Now().Add(5*sec))
		n.fire("a")
		r.until(8 * sec)
		r.expect("6s hook firing a")
		// The silence has expired, and the group has ticked since. Now the silence is extended.
		if st := n.Status(recordOf(n, "a"), time.Now()); st.State != "active" {
			t.Fatalf("status %+v", st)
		}
		r.silences.put("s", "a", r.zero, time.Now().Add(100*sec))
		if st := n.Status(recordOf(n, "a"), time.Now()); len(st.SilencedBy) != 1 {
			t.Errorf("status %+v", st)
		}
		r.until(100 * sec)
		r.expect()
		r.until(150 * sec)
		r.expect("1m56s hook firing a", "2m16s hook firing a")
	})
}

func recordOf(n *node, spec string) *alert.Alert {
	r, ok := n.store.Get(alert.NewLabels(labelsOf(spec)).Hash())
	if !ok {
		n.rig.t.Fatalf("no alert %s", spec)
	}
	return r.Load()
}

// Both sides of a partition may notify, but with the same delivery ID.
func TestBothSidesOfAPartitionUseOneDeliveryID(t *testing.T) {
	withRig(t, 2, simple("1s", "60s", "4h"), func(r *rig) {
		r.gossip.apart = func(model.NodeID, model.NodeID) bool { return true }
		a, b := r.nodes[0], r.nodes[1]
		a.ledger.mu.Lock()
		a.ledger.reachable = 2
		a.ledger.mu.Unlock()
		b.ledger.mu.Lock()
		b.ledger.reachable = 1
		b.ledger.mu.Unlock()
		b.ledger.mu.Lock()
		b.ledger.rank, b.ledger.of = 0, 1
		b.ledger.mu.Unlock()
		b.ledger.mu.Lock()
		b.ledger.voters = 3
		b.ledger.mu.Unlock()
		a.ledger.mu.Lock()
		a.ledger.voters = 3
		a.ledger.mu.Unlock()
		b.loseQuorum()
		r.fire("a")
		r.until(40 * sec)
		if len(r.notifications()) == 2 && r.notifications()[0].id != r.notifications()[1].id {
			t.Errorf("delivery IDs differ: %v", r.notifications())
		}
		if len(r.notifications()) == 2 && (r.notifications()[0].degraded || !r.notifications()[1].degraded) {
			t.Errorf("wrong degraded flag: %v", r.notifications())
		}
		r.expect("1s hook firing a", "17.5s hook firing a")
	})
}

// Ranks that change while a delivery waits cause no duplicate.
func TestFlappingRanks(t *testing.T) {
	withRig(t, 3, simple("1s", "10s", "4h"), func(r *rig) {
		for i, n := range r.nodes {
			n.ledger.mu.Lock()
			n.ledger.latency = 20 * time.Millisecond
			n.ledger.mu.Unlock()
			n.ledger.mu.Lock()
			n.ledger.rank = 0
			n.ledger.mu.Unlock()
			go func() {
				for k := range 200 {
					time.Sleep(10 * time.Millisecond)
					n.ledger.mu.Lock()
					n.ledger.rank = (i + k) % 3
					n.ledger.mu.Unlock()
				}
			}()
		}
		r.respond = sleeps(300 * time.Millisecond)
		r.fire("a")
		r.until(60 * sec)
		if len(r.notifications()) != 1 {
			t.Errorf("notified %v", r.notifications())
		}
	})
}

func TestTargetIsInhibitedUntilTheLastSourceResolves(t *testing.T) {
	conf := simple("1s", "10s", "4h") + `
inhibit_rules:
- source_matchers: [sev = critical]
  target_matchers: [sev = warning]
  equal: [job]
`
	withRig(t, 1, conf, func(r *rig) {
		n := r.nodes[0]
		n.fire("s1 sev=critical job=x", "s2 sev=critical job=x", "target sev=warning job=x")
		r.until(5 * sec)
		r.expect("1s hook firing s1,s2")
		n.resolve("s2 sev=critical job=x")
		r.until(15 * sec)
		r.expect("11s hook firing s1 resolved s2")
		n.resolve("s1 sev=critical job=x")
		r.until(25 * sec)
		r.expect("21s hook firing target resolved s1")
	})
}
