package dispatcher_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/sender"
)

// Virtual time cannot suspend a process, so the wall clock jumps, as after a machine has slept.
func TestStallResolvesNothing(t *testing.T) {
	const inhibit = "inhibit_rules: [{source_matchers: [alertname=a], target_matchers: [alertname=b]}]\n"
	withCluster(t, 1, simpleConfig("1s", "2s", "4h")+inhibit, func(tc *testCluster) {
		n := tc.nodes[0]
		n.post(20*sec, "a")
		n.fire("b")
		tc.sleepUntil(2500 * ms)
		tc.expect("1s hook firing a")
		n.clockOffset.Store(int64(10 * time.Minute))
		tc.sleepUntil(20 * sec)
		n.post(20*sec, "a")
		tc.sleepUntil(39 * sec)
		tc.expect()
	})
}

// A listing that waited during a stall can be the first to run. If it found that the source has timed out, the
// inhibitor would remember that at the next tick.
func TestQueryAfterAStallEndsNoInhibition(t *testing.T) {
	const inhibit = "inhibit_rules: [{source_matchers: [alertname=a], target_matchers: [alertname=b]}]\n"
	withCluster(t, 1, simpleConfig("1s", "2s", "4h")+inhibit, func(tc *testCluster) {
		n := tc.nodes[0]
		n.post(20*sec, "a")
		n.fire("b")
		tc.sleepUntil(2500 * ms)
		tc.expect("1s hook firing a")
		n.clockOffset.Store(int64(time.Minute))
		target := newAlert("b", n.now(), n.now().Add(time.Hour), n.now())
		if status := n.Status(&target, n.now()); len(status.InhibitedBy) == 0 {
			t.Errorf("Status() = %+v, want an inhibited alert", status)
		}
		tc.sleepUntil(10 * sec)
		tc.expect()
	})
}

func TestAlertResolvesAfterAStallIfItsSourceIsGone(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "2s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.post(20*sec, "a")
		tc.sleepUntil(1500 * ms)
		n.clockOffset.Store(int64(time.Minute))
		tc.sleepUntil(time.Minute)
		tc.expect("1s hook firing a", "23s hook resolved a")
	})
}

// A node has its alerts for some seconds before Run, and after it. Its clock can be set in that time (I16), but a pause
// between two readings is no stall.
func TestClockStepOutsideRun(t *testing.T) {
	for name, c := range map[string]struct {
		hasRun                   bool
		validFor, wrongBy, setTo time.Duration
		wantEndIn                time.Duration
	}{
		"forward before Run": {validFor: time.Hour, setTo: 2 * time.Hour, wantEndIn: 5 * minute},
		"back before Run":    {validFor: minute, wrongBy: 2 * time.Hour, wantEndIn: minute},
		"no step before Run": {validFor: 8 * sec, wantEndIn: 3 * sec},
		"forward after Run":  {hasRun: true, validFor: time.Hour, setTo: 2 * time.Hour, wantEndIn: 5 * minute},
		"no step after Run":  {hasRun: true, validFor: 8 * sec, wantEndIn: 3 * sec},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &node{store: alert.NewStore(alert.Options{}), ledger: &nodeLedger{ledger: newLedger(), numNodes: 1}}
				n.clockOffset.Store(int64(c.wrongBy))
				d := dispatcher.New(dispatcher.Options{Store: n.store, Options: sender.Options{
					Ledger: n.ledger, Peers: n.ledger, Outbox: &outboxHandle{outboxFile: newOutboxFile()}, Now: n.now,
				}})
				defer d.Stop(t.Context())
				saved := newAlert("a", time.Now(), time.Now().Add(c.validFor), time.Now())
				d.Merge([]alert.Alert{alert.Restore(saved, d.Now(), false)})
				if c.hasRun {
					ctx, cancel := context.WithCancel(t.Context())
					cancel()
					_ = d.Run(ctx)
				}
				time.Sleep(5 * sec)
				n.clockOffset.Store(int64(c.setTo))

				now := d.Now()
				r, _ := n.store.Get(saved.Hash)
				if end, _ := r.Load().ExpiresAt(); end.Sub(now) != c.wantEndIn {
					t.Errorf("the alert ends in %v, want %v", end.Sub(now), c.wantEndIn)
				}
			})
		})
	}
}
