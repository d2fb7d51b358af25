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
	withCluster(t, 2, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
		dead := make(chan struct{})
		defer close(dead)
		tc.respond = func(ctx context.Context, n int, m *notify.Message) notify.Result {
			if n == 1 {
				// The node stops responding.
				tc.nodes[0].ledger.mu.Lock()
				tc.nodes[0].ledger.unresponsive = true
				tc.nodes[0].ledger.mu.Unlock()
				<-dead
				return notify.Result{Err: errRefused}
			}
			return notify.Result{}
		}
		tc.fire("a")
		tc.sleepUntil(14 * sec)
		m := tc.lastNotification()
		if len(tc.notifications()) != 1 || m.node != "n1" || m.at > 13*sec || m.reason != model.ReasonFirst {
			t.Errorf("notified %v by %s with reason %s, want one first notification by n1 within 13s", tc.notifications(), m.node, m.reason)
		}
		if tc.ledger.stats().expiries != 1 {
			t.Errorf("%d claims expired, want 1", tc.ledger.stats().expiries)
		}
	})
}

// If the lease expires while the receiver hangs, the send is aborted before another node may start
// (I9).
func TestLeaseLimitsTheSend(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		var ended time.Duration
		tc.respond = func(ctx context.Context, k int, _ *notify.Message) notify.Result {
			if k > 1 {
				return notify.Result{}
			}
			n.loseQuorum()
			<-ctx.Done()
			ended = time.Since(tc.t0)
			return notify.Result{Err: ctx.Err(), Retryable: true}
		}
		n.fire("a")
		tc.sleepUntil(8 * sec)
		if ended != 6*sec {
			t.Errorf("the send was aborted at %v, want 6s", ended)
		}
	})
}

// A jump of the wall clock ends the lease too, because the machine may have been suspended.
func TestLeaseEndsByTheWallClock(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		var ended time.Duration
		tc.respond = func(ctx context.Context, k int, _ *notify.Message) notify.Result {
			if k > 1 {
				return notify.Result{}
			}
			n.clockOffset.Store(int64(time.Hour))
			<-ctx.Done()
			ended = time.Since(tc.t0)
			return notify.Result{Err: ctx.Err(), Retryable: true}
		}
		n.Post([]alert.Alert{newAlert("a", time.Now(), time.Now().Add(9*time.Hour), time.Now())})
		tc.sleepUntil(8 * sec)
		if ended == 0 || ended > 3*sec {
			t.Errorf("the send was aborted at %v, want within 3s", ended)
		}
		tc.sleepUntil(60 * sec)
		if len(tc.notifications()) != 1 {
			t.Errorf("notified %v, want one notification", tc.notifications())
		}
	})
}
