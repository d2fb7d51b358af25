package dispatcher_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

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
			n.lose()
			if !sleep(period - held) {
				break
			}
			n.seat.back()
			at = held
		}
		n.seat.back()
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
			inBubble(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
				n := r.nodes[0]
				// The ledger either does not respond at all, or too slowly for the quorum to last.
				n.seat.mu.Lock()
				n.seat.deaf = deaf
				n.seat.mu.Unlock()
				n.seat.mu.Lock()
				n.seat.latency = 150 * ms
				n.seat.mu.Unlock()
				defer n.flap(phase, 100*ms, 2*sec)()
				n.fire("a")
				r.until(20 * sec)
				if got := r.tellings(); phase < sec && (len(got) != 1 || got[0].at > 5500*ms) {
					t.Errorf("phase %v, deaf %v: notified %v", phase, deaf, got)
				}
			})
		}
	}
}

// A flapping partition causes no duplicate. Each loss has its own grace period, as long as the
// peers' settlements arrive in between.
func TestFlappingCutIsNotToldTwice(t *testing.T) {
	for phase := time.Duration(0); phase < 4*sec; phase += 130 * ms {
		inBubble(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
			cut := r.nodes[0]
			cut.seat.mu.Lock()
			cut.seat.voters, cut.seat.reachable = 3, 1
			cut.seat.mu.Unlock()
			r.nodes[1].seat.mu.Lock()
			r.nodes[1].seat.rank, r.nodes[1].seat.of = 0, 1
			r.nodes[1].seat.mu.Unlock()
			defer cut.flap(phase, 500*ms, 4*sec)()
			for i, name := range []string{"a", "b", "c", "d", "e", "f"} {
				time.Sleep(time.Duration(7*i) * sec)
				r.fire(name + " job=" + name)
			}
			time.Sleep(time.Minute)
			synctest.Wait()
			if got := r.tellings(); len(got) != 6 {
				t.Errorf("phase %v: notified %v", phase, got)
			}
		})
	}
}

// A settlement that a quorum loss delayed is reported as soon as the quorum is back, however
// briefly, so the message is not sent again when the claim would expire (I2).
func TestSettlementGetsThroughAFlappingQuorum(t *testing.T) {
	for shift := 50 * ms; shift < sec; shift += 100 * ms {
		inBubble(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
			n := r.nodes[0]
			n.answer = func(context.Context, int, *notify.Message) notify.Result {
				n.lose()
				return notify.Result{}
			}
			r.fire("a")
			r.until(3*sec + shift)
			n.seat.back()
			r.until(3*sec + shift + 400*ms)
			n.lose()
			r.until(20 * sec)
			n.seat.back()
			r.until(40 * sec)
			r.wants("1s hook firing a")
		})
	}
}
