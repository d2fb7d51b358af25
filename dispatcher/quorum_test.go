package dispatcher_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
)

// flap makes the quorum flap from the time at until stop is called. It is held for the duration
// held in each period.
func (n *node) flap(at, held, period time.Duration) (stop func()) {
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
			if !sleep(period - held) {
				break
			}
			n.ledger.restore()
			at = held
		}
		n.ledger.restore()
	}()
	return func() {
		cancel()
		<-ended
	}
}

// I1, I10: a flapping quorum that never responds counts as no quorum, at any phase of the flapping.
func TestFlappingQuorum(t *testing.T) {
	for phase := time.Duration(0); phase < 2*sec; phase += 37 * ms {
		for _, deaf := range []bool{true, false} {
			withRig(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
				n := r.nodes[0]
				// The ledger either does not respond at all, or too slowly for the quorum to last.
				n.ledger.mu.Lock()
				n.ledger.unresponsive = deaf
				n.ledger.mu.Unlock()
				n.ledger.mu.Lock()
				n.ledger.latency = 150 * ms
				n.ledger.mu.Unlock()
				defer n.flap(phase, 100*ms, 2*sec)()
				n.fire("a")
				r.until(20 * sec)
				if got := r.notifications(); phase < sec && (len(got) != 1 || got[0].at > 5500*ms) {
					t.Errorf("phase %v, deaf %v: notified %v", phase, deaf, got)
				}
			})
		}
	}
}

// A flapping partition causes no duplicate. Each loss has its own grace period, as long as the
// peers' settlements arrive in between.
func TestFlappingPartitionCausesNoDuplicate(t *testing.T) {
	for phase := time.Duration(0); phase < 4*sec; phase += 130 * ms {
		withRig(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
			cut := r.nodes[0]
			cut.ledger.mu.Lock()
			cut.ledger.voters, cut.ledger.reachable = 3, 1
			cut.ledger.mu.Unlock()
			r.nodes[1].ledger.mu.Lock()
			r.nodes[1].ledger.rank, r.nodes[1].ledger.of = 0, 1
			r.nodes[1].ledger.mu.Unlock()
			defer cut.flap(phase, 500*ms, 4*sec)()
			for i, name := range []string{"a", "b", "c", "d", "e", "f"} {
				time.Sleep(time.Duration(7*i) * sec)
				r.fire(name + " job=" + name)
			}
			time.Sleep(time.Minute)
			synctest.Wait()
			if got := r.notifications(); len(got) != 6 {
				t.Errorf("phase %v: notified %v", phase, got)
			}
		})
	}
}

// A settlement that a quorum loss delayed is reported as soon as the quorum is back, however
// briefly, so the message is not sent again when the claim would expire (I2).
func TestSettlementGetsThroughAFlappingQuorum(t *testing.T) {
	for shift := 50 * ms; shift < sec; shift += 100 * ms {
		withRig(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
			n := r.nodes[0]
			n.respond = func(context.Context, int, *notify.Message) notify.Result {
				n.loseQuorum()
				return notify.Result{}
			}
			r.fire("a")
			r.until(3*sec + shift)
			n.ledger.restore()
			r.until(3*sec + shift + 400*ms)
			n.loseQuorum()
			r.until(20 * sec)
			n.ledger.restore()
			r.until(40 * sec)
			r.expect("1s hook firing a")
		})
	}
}

// A node without a quorum leaves notifications to peers that have one, as long as its alerts are in
// sync with theirs. Otherwise it sends them itself.
func TestQuorumElsewhere(t *testing.T) {
	for _, inSync := range []bool{true, false} {
		withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
			n := r.nodes[0]
			n.ledger.mu.Lock()
			n.ledger.voters, n.ledger.reachable, n.ledger.elsewhere = 3, 3, true
			n.ledger.mu.Unlock()
			n.loseQuorum()
			n.fire("a")
			r.until(2 * time.Minute)
			if inSync {
				r.expect()
				n.ledger.mu.Lock()
				n.ledger.elsewhere = false
				n.ledger.mu.Unlock()
				r.until(2*time.Minute + 20*sec)
			}
			if got := r.notifications(); len(got) != 1 {
				t.Errorf("in sync %v: notified %v", inSync, got)
			}
		}, func(o *dispatcher.Options) { o.InSync = func() bool { return inSync } })
	}
}
