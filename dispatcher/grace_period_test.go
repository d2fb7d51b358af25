package dispatcher_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
)

// flap makes the quorum flap, starting after the delay at, until stop is called. In each period,
// the node has a quorum for heldFor.
func (n *node) flap(at, heldFor, period time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	sleep := func(d time.Duration) bool {
		select {
		case <-time.After(d):
			return true
		case <-ctx.Done():
			return false
		}
	}
	go func() {
		defer close(ended)
		for sleep(at) {
			n.loseQuorum()
			if !sleep(period - heldFor) {
				break
			}
			n.ledger.restoreQuorum()
			at = heldFor
		}
		n.ledger.restoreQuorum()
	}()
	return func() {
		cancel()
		<-ended
	}
}

// I1, I10: a flapping quorum that never responds counts as no quorum, at any phase of the flapping.
func TestFlappingQuorum(t *testing.T) {
	for phase := time.Duration(0); phase < 2*sec; phase += 37 * ms {
		for _, unresponsive := range []bool{true, false} {
			withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
				n := tc.nodes[0]
				// The ledger either does not respond at all, or too slowly for the quorum to last.
				n.ledger.mu.Lock()
				n.ledger.unresponsive = unresponsive
				n.ledger.mu.Unlock()
				n.ledger.mu.Lock()
				n.ledger.latency = 150 * ms
				n.ledger.mu.Unlock()
				defer n.flap(phase, 100*ms, 2*sec)()
				n.fire("a")
				tc.sleepUntil(20 * sec)
				if got := tc.notifications(); phase < sec && (len(got) != 1 || got[0].at > 5500*ms) {
					t.Errorf("phase %v, unresponsive %v: notified %v, want one notification within 5.5s", phase, unresponsive, got)
				}
			})
		}
	}
}

// A flapping partition causes no duplicate. Each loss has its own grace period, as long as the
// peers' settlements arrive in between.
func TestFlappingPartitionCausesNoDuplicate(t *testing.T) {
	for phase := time.Duration(0); phase < 4*sec; phase += 130 * ms {
		withCluster(t, 2, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
			flapping := tc.nodes[0]
			flapping.ledger.mu.Lock()
			flapping.ledger.voters, flapping.ledger.reachable = 3, 1
			flapping.ledger.mu.Unlock()
			tc.nodes[1].ledger.mu.Lock()
			tc.nodes[1].ledger.rank, tc.nodes[1].ledger.numNodes = 0, 1
			tc.nodes[1].ledger.mu.Unlock()
			defer flapping.flap(phase, 500*ms, 4*sec)()
			for i, name := range []string{"a", "b", "c", "d", "e", "f"} {
				time.Sleep(time.Duration(7*i) * sec)
				tc.fire(name + " job=" + name)
			}
			time.Sleep(time.Minute)
			synctest.Wait()
			if got := tc.notifications(); len(got) != 6 {
				t.Errorf("phase %v: notified %v, want six notifications", phase, got)
			}
		})
	}
}

// A settlement that a quorum loss delayed is reported as soon as the quorum is back, however
// briefly, so the message is not sent again when the claim would expire (I2).
func TestSettlementGetsThroughAFlappingQuorum(t *testing.T) {
	for shift := 50 * ms; shift < sec; shift += 100 * ms {
		withCluster(t, 2, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
			n := tc.nodes[0]
			n.respond = func(context.Context, int, *notify.Message) notify.Result {
				n.loseQuorum()
				return notify.Result{}
			}
			tc.fire("a")
			tc.sleepUntil(3*sec + shift)
			n.ledger.restoreQuorum()
			tc.sleepUntil(3*sec + shift + 400*ms)
			n.loseQuorum()
			tc.sleepUntil(20 * sec)
			n.ledger.restoreQuorum()
			tc.sleepUntil(40 * sec)
			tc.expect("1s hook firing a")
		})
	}
}

// A node without a quorum leaves notifications to peers that have one, as long as its alerts are in
// sync with theirs. Otherwise it sends them itself.
func TestQuorumElsewhere(t *testing.T) {
	for _, inSync := range []bool{true, false} {
		withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
			n := tc.nodes[0]
			n.ledger.mu.Lock()
			n.ledger.voters, n.ledger.reachable, n.ledger.quorumElsewhere = 3, 3, true
			n.ledger.mu.Unlock()
			n.loseQuorum()
			n.fire("a")
			tc.sleepUntil(2 * time.Minute)
			if inSync {
				tc.expect()
				n.ledger.mu.Lock()
				n.ledger.quorumElsewhere = false
				n.ledger.mu.Unlock()
				tc.sleepUntil(2*time.Minute + 20*sec)
			}
			if got := tc.notifications(); len(got) != 1 {
				t.Errorf("in sync %v: notified %v, want one notification", inSync, got)
			}
		}, func(o *dispatcher.Options) { o.InSync = func() bool { return inSync } })
	}
}
