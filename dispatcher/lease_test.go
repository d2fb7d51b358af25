package dispatcher_test

import (
	"context"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// I12: if a node is killed while it holds a claim, the next node sends with the same delivery ID.
func TestKilledHolder(t *testing.T) {
	withRig(t, 2, simple("1s", "5m", "4h"), func(r *rig) {
		dead := make(chan struct{})
		defer close(dead)
		r.respond = func(ctx context.Context, n int, m *notify.Message) notify.Result {
			if n == 1 {
				// The node stops responding.
				r.nodes[0].ledger.mu.Lock()
				r.nodes[0].ledger.unresponsive = true
				r.nodes[0].ledger.mu.Unlock()
				<-dead
				return notify.Result{Err: errRefused}
			}
			return notify.Result{}
		}
		r.fire("a")
		r.until(14 * sec)
		m := r.last()
		if len(r.notifications()) != 1 || m.node != "n1" || m.at > 13*sec || m.reason != model.ReasonFirst {
			t.Errorf("notified %v by %s, %s", r.notifications(), m.node, m.reason)
		}
		if r.ledger.stats().expiries != 1 {
			t.Errorf("%d claims expired", r.ledger.stats().expiries)
		}
	})
}

// If the lease expires while the receiver hangs, the send is aborted before another node may start
// (I9).
func TestLeaseLimitsTheSend(t *testing.T) {
	withRig(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		n := r.nodes[0]
		var ended time.Duration
		r.respond = func(ctx context.Context, k int, _ *notify.Message) notify.Result {
			if k > 1 {
				return notify.Result{}
			}
			n.loseQuorum()
			<-ctx.Done()
			ended = time.Since(r.zero)
			return notify.Result{Err: ctx.Err(), Retryable: true}
		}
		n.fire("a")
		r.until(8 * sec)
		if ended != 6*sec {
			t.Errorf("the send was aborted at %v", ended)
		}
	})
}

// A jump of the wall clock ends the lease too, because the machine may have been suspended.
func TestLeaseEndsByTheWallClock(t *testing.T) {
	withRig(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		n := r.nodes[0]
		var ended time.Duration
		r.respond = func(ctx context.Context, k int, _ *notify.Message) notify.Result {
			if k > 1 {
				return notify.Result{}
			}
			n.shift.Store(int64(time.Hour))
			<-ctx.Done()
			ended = time.Since(r.zero)
			return notify.Result{Err: ctx.Err(), Retryable: true}
		}
		n.Post([]alert.Alert{newAlert("a", time.Now(), time.Now().Add(9*time.Hour), time.Now())})
		r.until(8 * sec)
		if ended == 0 || ended > 3*sec {
			t.Errorf("the send was aborted at %v", ended)
		}
		r.until(60 * sec)
		if len(r.notifications()) != 1 {
			t.Errorf("notified %v", r.notifications())
		}
	})
}
