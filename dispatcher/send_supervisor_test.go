package dispatcher_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// A notifier that ignores its context loses its claim at the deadline, and may not write later.
func TestStuckNotifierIsAbandoned(t *testing.T) {
	t.Parallel()
	withCluster(t, 2, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		tc.nodes[0].respond = func(_ context.Context, _ int, m *notify.Message) notify.Result {
			time.Sleep(100 * sec)
			if m.Check() == nil {
				t.Error("an abandoned attempt may still write")
			}
			return notify.Result{Err: errRefused}
		}
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.expect("57s hook firing a")
		if got := gauge(t, tc.nodes[0], "tocsin_sends_abandoned"); got != 1 {
			t.Errorf("%v attempts count as abandoned, want 1", got)
		}
		tc.sleepUntil(2 * minute)
		if got := gauge(t, tc.nodes[0], "tocsin_sends_abandoned"); got != 0 {
			t.Errorf("%v attempts count as abandoned after they returned", got)
		}
	})
}

func TestAbandonedAttemptsAreLimited(t *testing.T) {
	t.Parallel()
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		free := make(chan struct{})
		tc.respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			<-free
			return notify.Result{Err: ctx.Err()}
		}
		tc.nodes[0].post(4*time.Hour, "a")
		tc.sleepUntil(3 * time.Hour)
		if got := gauge(t, tc.nodes[0], "tocsin_sends_abandoned"); got != 32 {
			t.Errorf("%v attempts are abandoned, want the limit of 32", got)
		}
		close(free)
		tc.sleepUntil(3*time.Hour + minute)
		if got := tc.notifications(); len(got) != 1 {
			t.Errorf("after the attempts returned the receiver got %v, want one notification", got)
		}
	})
}

// I2, I3: a hung request is canceled, and then retried with the same delivery ID.
// It runs with -short too, so that make race sees the cancellation.
func TestHungRequestIsRetried(t *testing.T) {
	t.Parallel()
	withCluster(t, 3, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
		var first atomic.Pointer[notify.Message]
		var canceled atomic.Bool
		tc.respond = func(ctx context.Context, n int, m *notify.Message) notify.Result {
			if n > 1 {
				if m.DeliveryID != first.Load().DeliveryID || !canceled.Load() {
					t.Errorf("second attempt = %+v, first canceled = %v; want the same delivery ID after the first has ended", m, canceled.Load())
				}
				return notify.Result{}
			}
			first.Store(m)
			<-ctx.Done()
			canceled.Store(true)
			return notify.Result{Err: ctx.Err(), Retryable: true}
		}
		tc.fire("a")
		tc.sleepUntil(12 * sec)
		if slow := tc.nodes[0].SlowSends(); len(slow) != 1 || slow[0].Receiver != "hook" || slow[0].Waiting != 11*sec {
			t.Errorf("SlowSends() = %+v, want hook, waiting for 11s", slow)
		}
		tc.sleepUntil(57 * sec)
		if slow := tc.nodes[0].SlowSends(); !canceled.Load() || len(slow) > 0 {
			t.Errorf("the first attempt is still in flight: %+v", slow)
		}
		tc.sleepUntil(time.Hour)
		tc.expect("56s hook firing a")
		if entries := tc.ledger.stats().history; len(entries) != 2 || entries[1].Reason != model.ReasonDoubt {
			t.Errorf("the history does not show the possible duplicate: %+v", entries)
		}
	})
}

// A receiver that is slower than the timeout gets a longer deadline, and keeps it.
func TestDeadlineGrowsForASlowReceiver(t *testing.T) {
	t.Parallel()
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		tc.respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			select {
			case <-time.After(90 * sec):
				return notify.Result{}
			case <-ctx.Done():
				return notify.Result{Err: ctx.Err(), Retryable: true}
			}
		}
		tc.fire("a")
		tc.sleepUntil(3 * minute)
		if got := tc.notifications(); len(got) != 1 {
			t.Fatalf("the receiver got %v, want one notification", got)
		}
		tc.fire("b job=other")
		tc.sleepUntil(6 * minute)
		if got := tc.lastNotification(); got.firing != "b" || got.at != 271*sec {
			t.Errorf("another group was delivered as %v, want at its first attempt", got)
		}
	})
}

// A timeout does not extend the deadline of the next notification.
func TestTimeoutIsForgottenAfterDelivery(t *testing.T) {
	t.Parallel()
	withCluster(t, 2, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		tc.nodes[0].respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			<-ctx.Done()
			return notify.Result{Err: ctx.Err(), Retryable: true}
		}
		tc.fire("a")
		tc.sleepUntil(75 * sec)
		tc.fire("b")
		tc.sleepUntil(5 * minute)
		tc.expect("56s hook firing a", "2m16s hook firing a,b")
	})
}

func TestSendToARemovedReceiverEnds(t *testing.T) {
	t.Parallel()
	yaml := simpleConfig("1s", "5m", "4h")
	withCluster(t, 1, yaml, func(tc *testCluster) {
		tc.respond = func(ctx context.Context, _ int, m *notify.Message) notify.Result {
			if m.Receiver != "hook" {
				return notify.Result{}
			}
			<-ctx.Done()
			return notify.Result{Err: ctx.Err(), Retryable: true}
		}
		tc.fire("a")
		tc.sleepUntil(2 * sec)
		tc.nodes[0].apply(1, yaml)
		tc.sleepUntil(5 * sec)
		if got := gauge(t, tc.nodes[0], "tocsin_sends_in_flight"); got != 1 {
			t.Errorf("%v sends are in flight after a reload that keeps the receiver, want 1", got)
		}
		tc.nodes[0].apply(1, strings.NewReplacer("receiver: hook", "receiver: other", "name: hook", "name: other").Replace(yaml))
		tc.sleepUntil(7 * sec)
		failed := slices.ContainsFunc(tc.ledger.stats().history, func(d model.Delivery) bool { return d.Outcome == model.OutcomeFailed })
		if got := gauge(t, tc.nodes[0], "tocsin_sends_in_flight"); got != 0 || !failed {
			t.Errorf("%v sends are in flight, failure in history = %v; want 0 and true", got, failed)
		}
	})
}
