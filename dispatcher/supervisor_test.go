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
	withRig(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
		r.nodes[0].respond = func(_ context.Context, _ int, m *notify.Message) notify.Result {
			time.Sleep(time.Minute)
			if m.Check() == nil {
				t.Error("an abandoned attempt may still write")
			}
			return notify.Result{Err: errRefused}
		}
		r.fire("a")
		r.until(30 * sec)
		r.expect("12s hook firing a")
		if got := gauge(t, r.nodes[0], "tocsin_sends_abandoned"); got != 1 {
			t.Errorf("%v attempts count as abandoned, want 1", got)
		}
		r.until(2 * minute)
		if got := gauge(t, r.nodes[0], "tocsin_sends_abandoned"); got != 0 {
			t.Errorf("%v attempts count as abandoned after they returned", got)
		}
	})
}

func TestAbandonedAttemptsAreLimited(t *testing.T) {
	t.Parallel()
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		free := make(chan struct{})
		r.respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			<-free
			return notify.Result{Err: ctx.Err()}
		}
		r.fire("a")
		r.until(time.Hour)
		if got := gauge(t, r.nodes[0], "tocsin_sends_abandoned"); got < 32 || got > 33 {
			t.Errorf("%v attempts are abandoned, want the limit of 32 and at most one beside them", got)
		}
		close(free)
		r.until(time.Hour + minute)
		if got := r.notifications(); len(got) != 1 {
			t.Errorf("after the attempts returned the receiver got %v", got)
		}
	})
}

// I2, I3: the second attempt has the first one's delivery ID, and the first is canceled.
func TestSecondAttemptBesideTheFirst(t *testing.T) {
	t.Parallel()
	withRig(t, 3, simple("1s", "5m", "4h"), func(r *rig) {
		var first atomic.Pointer[notify.Message]
		var canceled atomic.Bool
		r.respond = func(ctx context.Context, n int, m *notify.Message) notify.Result {
			if n > 1 {
				if !m.Fresh || m.DeliveryID != first.Load().DeliveryID || canceled.Load() {
					t.Errorf("the second attempt has %+v; the first is canceled: %v", m, canceled.Load())
				}
				return notify.Result{}
			}
			first.Store(m)
			<-ctx.Done()
			canceled.Store(true)
			return notify.Result{Err: ctx.Err(), Retryable: true}
		}
		r.fire("a")
		r.until(12 * sec)
		if slow := r.nodes[0].SlowSends(); len(slow) != 1 || slow[0].Receiver != "hook" || slow[0].Waiting != 11*sec {
			t.Errorf("the slow sends are %+v", slow)
		}
		r.until(17 * sec)
		if slow := r.nodes[0].SlowSends(); !canceled.Load() || len(slow) > 0 {
			t.Errorf("the first attempt is still in flight: %+v", slow)
		}
		r.until(time.Hour)
		r.expect("16s hook firing a")
		if entries := r.ledger.stats().history; len(entries) != 1 || entries[0].Tries != 2 || entries[0].Reason != model.ReasonDoubt {
			t.Errorf("the history does not show the possible duplicate: %+v", entries)
		}
	})
}

// A receiver that is slower than the group interval gets a longer deadline, and keeps it.
func TestDeadlineGrowsForASlowReceiver(t *testing.T) {
	t.Parallel()
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		r.respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			select {
			case <-time.After(25 * sec):
				return notify.Result{}
			case <-ctx.Done():
				return notify.Result{Err: ctx.Err(), Retryable: true}
			}
		}
		r.fire("a")
		r.until(minute)
		if got := r.notifications(); len(got) != 1 {
			t.Fatalf("the receiver got %v", got)
		}
		r.fire("b job=other")
		r.until(2 * minute)
		if got := r.last(); got.firing != "b" || got.at != 86*sec {
			t.Errorf("another group was delivered as %v, want at its first attempt", got)
		}
	})
}

// A timeout does not extend the deadline of the next notification.
func TestTimeoutIsForgottenAfterDelivery(t *testing.T) {
	t.Parallel()
	withRig(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
		r.nodes[0].respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			<-ctx.Done()
			return notify.Result{Err: ctx.Err(), Retryable: true}
		}
		r.fire("a")
		r.until(25 * sec)
		r.fire("b")
		r.until(2 * minute)
		r.expect("11s hook firing a", "41s hook firing a,b")
	})
}

func TestSendToARemovedReceiverEnds(t *testing.T) {
	t.Parallel()
	yaml := simple("1s", "5m", "4h")
	withRig(t, 1, yaml, func(r *rig) {
		r.respond = func(ctx context.Context, _ int, m *notify.Message) notify.Result {
			if m.Receiver != "hook" {
				return notify.Result{}
			}
			<-ctx.Done()
			return notify.Result{Err: ctx.Err(), Retryable: true}
		}
		r.fire("a")
		r.until(2 * sec)
		r.nodes[0].apply(1, yaml)
		r.until(5 * sec)
		if got := gauge(t, r.nodes[0], "tocsin_sends_in_flight"); got != 1 {
			t.Errorf("%v sends are in flight after a reload that keeps the receiver, want 1", got)
		}
		r.nodes[0].apply(1, strings.NewReplacer("receiver: hook", "receiver: other", "name: hook", "name: other").Replace(yaml))
		r.until(7 * sec)
		failed := slices.ContainsFunc(r.ledger.stats().history, func(d model.Delivery) bool { return d.Outcome == model.OutcomeFailed })
		if got := gauge(t, r.nodes[0], "tocsin_sends_in_flight"); got != 0 || !failed {
			t.Errorf("%v sends are in flight; the history has the failure: %v", got, failed)
		}
	})
}
