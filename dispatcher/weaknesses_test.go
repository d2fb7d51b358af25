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
	withCluster(t, 1, simpleConfig("1s", "10s", "4h")+likeChat, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a")
		tc.sleepUntil(2 * sec)
		tc.expect("1s hook firing a")
		tc.silences.put("s", "a", time.Now(), time.Now().Add(20*sec))
		tc.sleepUntil(5 * sec)
		n.resolve("a")
		tc.sleepUntil(30 * sec)
		tc.expect()
		n.fire("a")
		tc.sleepUntil(32 * sec)
		tc.expect("31s hook firing a")
		tc.sleepUntil(3600 * sec)
		tc.expect()
	})
}

// An alert that resolves under a silence and fires again is notified, also while another alert of
// the group keeps firing.
func TestRefireInOpenGroupNotifies(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a", "b")
		tc.sleepUntil(2 * sec)
		tc.silences.put("s", "a", time.Now(), time.Now().Add(20*sec))
		tc.sleepUntil(5 * sec)
		n.resolve("a")
		tc.sleepUntil(30 * sec)
		tc.expect("1s hook firing a,b")
		n.fire("a")
		tc.sleepUntil(3600 * sec)
		tc.expect("31s hook firing a,b")
	})
}

// An alert that resolves under a silence and fires again is notified, also after a restart. What
// the receiver knows is in the ledger, not in the process.
func TestRefireAfterRestartNotifies(t *testing.T) {
	conf := simpleConfig("1s", "10s", "4h") + likeChat
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a")
		tc.sleepUntil(2 * sec)
		tc.expect("1s hook firing a")
		tc.silences.put("s", "a", time.Now(), time.Now().Add(20*sec))
		n.resolve("a")
		tc.sleepUntil(15 * sec)
		n.stop()
		restarted := tc.addNode(0, 1)
		tc.nodes = tc.nodes[1:]
		restarted.apply(1, conf)
		tc.sleepUntil(30 * sec)
		restarted.fire("a")
		tc.sleepUntil(40 * sec)
		tc.expect("31s hook firing a")
	})
}

// Inhibited and time-muted alerts are treated like silenced ones.
func TestRefireAfterResolveUnderInhibitionNotifies(t *testing.T) {
	conf := simpleConfig("1s", "10s", "4h") + `
inhibit_rules:
- source_matchers: [alertname = source]
  target_matchers: [alertname = a]
` + likeChat
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a")
		tc.sleepUntil(2 * sec)
		n.fire("source job=other")
		tc.sleepUntil(4 * sec)
		n.resolve("a")
		tc.sleepUntil(15 * sec)
		n.resolve("source job=other")
		tc.sleepUntil(30 * sec)
		tc.expect("1s hook firing a", "3s hook firing source", "23s hook resolved source")
		n.fire("a")
		tc.sleepUntil(40 * sec)
		tc.expect("31s hook firing a")
	})
}

func TestGroupsShareTheStoredAlert(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		for i := range 1000 {
			spec := fmt.Sprintf("a%d job=j%d", i, i%10)
			go n.fire(spec)
			go func() {
				time.Sleep(time.Nanosecond)
				n.resolve(spec)
			}()
		}
		tc.sleepUntil(30 * sec)
		tc.expect()
		if gs := n.Groups(allGroups); len(gs) != 0 {
			t.Errorf("%d groups left, want 0", len(gs))
		}
	})
}

func TestReloadDoesNotCancelSends(t *testing.T) {
	conf := simpleConfig("1s", "10s", "4h")
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		tc.respond = succeedsAfter(2 * sec)
		n.fire("a")
		tc.sleepUntil(2 * sec)
		tc.ledger.setConfig(2)
		n.apply(2, conf)
		tc.sleepUntil(60 * sec)
		tc.expect("3s hook firing a")
	})
}

func TestStopWaitsForSendsAndSettles(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		tc.respond = succeedsAfter(2 * sec)
		n.fire("a")
		tc.sleepUntil(2 * sec)
		n.stop()
		tc.expect("3s hook firing a")
		if len(tc.ledger.stats().history) != 1 || tc.ledger.stats().history[0].Outcome != model.OutcomeSent {
			t.Errorf("history = %+v, want one sent message", tc.ledger.stats().history)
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
	withCluster(t, 1, conf, func(tc *testCluster) {
		tc.nodes[0].fire("a job=x")
		tc.sleepUntil(60 * sec)
		tc.expect("1s hook firing a", "1s hook firing a")
	})
}

func TestInhibitedFromTheFirstFlush(t *testing.T) {
	conf := simpleConfig("0s", "10s", "4h") + `
inhibit_rules:
- source_matchers: [sev = critical]
  target_matchers: [sev = warning]
  equal: [job]
`
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		for i := range 200 {
			job := fmt.Sprintf(" job=j%d", i)
			n.fire("target sev=warning"+job, "source sev=critical"+job)
		}
		tc.sleepUntil(5 * sec)
		if len(tc.notifications()) != 200 {
			t.Errorf("%d messages, want 200", len(tc.notifications()))
		}
		for _, m := range tc.notifications() {
			if m.firing != "source" {
				t.Errorf("notified %v, want only the source", m)
			}
		}
	})
}

// A resolved alert reaches only one node. The alert exchange is not part of this package, but the
// node with the older state must not notify the alert again before it receives the update.
func TestLaterUpdateWinsOnEveryNode(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(2 * sec)
		tc.nodes[0].resolve("a")
		// The exchange brings the state to the other node.
		rec, _ := tc.nodes[0].store.Get(alert.NewLabels(labelsOf("a")).Hash())
		tc.nodes[1].Merge([]alert.Alert{*rec.Load()})
		tc.sleepUntil(60 * sec)
		tc.expect("1s hook firing a", "11s hook resolved a")
	})
}

func TestSlowReceiverIsNotifiedOnce(t *testing.T) {
	withCluster(t, 3, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		// The receiver is slower than the peer timeout, the lease and the group interval, while the
		// leader stays reachable.
		tc.respond = succeedsAfter(9 * sec)
		tc.fire("a")
		tc.sleepUntil(60 * sec)
		tc.expect("10s hook firing a")
		if tc.ledger.stats().expiries != 0 {
			t.Errorf("%d claims expired, want 0", tc.ledger.stats().expiries)
		}
	})
}

func TestSilenceExtensionMutesKnownAlerts(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "15s"), func(tc *testCluster) {
		n := tc.nodes[0]
		tc.silences.put("s", "a", time.Now(), time.Now().Add(5*sec))
		n.fire("a")
		tc.sleepUntil(13 * sec)
		tc.expect("11s hook firing a")
		// The silence has expired, and the group has ticked since. Now the silence is extended.
		if st := n.Status(recordOf(n, "a"), time.Now()); st.State != "active" {
			t.Fatalf("status = %+v, want active", st)
		}
		tc.silences.put("s", "a", tc.t0, time.Now().Add(100*sec))
		if st := n.Status(recordOf(n, "a"), time.Now()); len(st.SilencedBy) != 1 {
			t.Errorf("status = %+v, want silenced", st)
		}
		tc.sleepUntil(100 * sec)
		tc.expect()
		tc.sleepUntil(150 * sec)
		tc.expect("2m1s hook firing a", "2m21s hook firing a")
	})
}

func recordOf(n *node, spec string) *alert.Alert {
	r, ok := n.store.Get(alert.NewLabels(labelsOf(spec)).Hash())
	if !ok {
		n.cluster.t.Fatalf("no alert %s", spec)
	}
	return r.Load()
}

// Both sides of a partition may notify, but with the same delivery ID.
func TestBothSidesOfAPartitionUseOneDeliveryID(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "60s", "4h"), func(tc *testCluster) {
		tc.gossip.partitioned = func(model.NodeID, model.NodeID) bool { return true }
		a, b := tc.nodes[0], tc.nodes[1]
		a.ledger.mu.Lock()
		a.ledger.reachable = 2
		a.ledger.mu.Unlock()
		b.ledger.mu.Lock()
		b.ledger.reachable = 1
		b.ledger.mu.Unlock()
		b.ledger.mu.Lock()
		b.ledger.rank, b.ledger.numNodes = 0, 1
		b.ledger.mu.Unlock()
		b.ledger.mu.Lock()
		b.ledger.voters = 3
		b.ledger.mu.Unlock()
		a.ledger.mu.Lock()
		a.ledger.voters = 3
		a.ledger.mu.Unlock()
		b.loseQuorum()
		tc.fire("a")
		tc.sleepUntil(40 * sec)
		if len(tc.notifications()) == 2 && tc.notifications()[0].id != tc.notifications()[1].id {
			t.Errorf("delivery IDs differ: %v", tc.notifications())
		}
		if len(tc.notifications()) == 2 && (tc.notifications()[0].degraded || !tc.notifications()[1].degraded) {
			t.Errorf("wrong degraded flag: %v", tc.notifications())
		}
		tc.expect("1s hook firing a", "17.5s hook firing a")
	})
}

// Ranks that change while a delivery waits cause no duplicate.
func TestFlappingRanks(t *testing.T) {
	withCluster(t, 3, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		for i, n := range tc.nodes {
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
		tc.respond = succeedsAfter(300 * time.Millisecond)
		tc.fire("a")
		tc.sleepUntil(60 * sec)
		if len(tc.notifications()) != 1 {
			t.Errorf("notified %v, want one notification", tc.notifications())
		}
	})
}

func TestTargetIsInhibitedUntilTheLastSourceResolves(t *testing.T) {
	conf := simpleConfig("1s", "10s", "4h") + `
inhibit_rules:
- source_matchers: [sev = critical]
  target_matchers: [sev = warning]
  equal: [job]
`
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("s1 sev=critical job=x", "s2 sev=critical job=x", "target sev=warning job=x")
		tc.sleepUntil(5 * sec)
		tc.expect("1s hook firing s1,s2")
		n.resolve("s2 sev=critical job=x")
		tc.sleepUntil(15 * sec)
		tc.expect("11s hook firing s1 resolved s2")
		n.resolve("s1 sev=critical job=x")
		tc.sleepUntil(25 * sec)
		tc.expect("21s hook firing target resolved s1")
	})
}
