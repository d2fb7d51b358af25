package dispatcher_test

import (
	"context"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
)

// failsBefore returns a responder that fails all requests until d after the start of the rig.
func failsBefore(r *rig, d time.Duration) func(context.Context, int, *notify.Message) notify.Result {
	return func(context.Context, int, *notify.Message) notify.Result {
		if time.Since(r.zero) < d {
			return notify.Result{Err: errRefused, Retryable: true, Reason: "other"}
		}
		return notify.Result{}
	}
}

// As in Alertmanager's TestWebhookTimeout, a slow receiver is retried half a second after the
// timeout.
func TestTimeoutThenRetry(t *testing.T) {
	withRig(t, 1, simple("1s", "1m", "1m"), func(r *rig) {
		slow := sleeps(sec)
		r.respond = func(ctx context.Context, n int, m *notify.Message) notify.Result {
			if time.Since(r.zero) >= 3*sec {
				return notify.Result{}
			}
			ctx, cancel := context.WithTimeout(ctx, 500*ms)
			defer cancel()
			return slow(ctx, n, m)
		}
		r.until(sec)
		r.nodes[0].fire("a")
		r.until(10 * sec)
		r.expect("3s hook firing a")
		asked := r.requestTimes()
		if len(asked) != 2 || asked[0] != 2*sec {
			t.Errorf("requests at %v", asked)
		}
	})
}

// The retries of one node back off up to the group interval, continue across ticks, and end when
// the receiver accepts the message.
func TestRetryUntilDelivered(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		r.respond = failsBefore(r, 65*sec)
		r.nodes[0].fire("a")
		r.until(30 * sec)
		asked := r.requestTimes()
		if n := len(asked); n < 6 || n > 16 {
			t.Errorf("%d requests in 30s: %v", n, asked)
		}
		r.until(100 * sec)
		if len(r.notifications()) != 1 || r.notifications()[0].firing != "a" || r.notifications()[0].at > 75*sec {
			t.Errorf("notified %v", r.notifications())
		}
		asked = r.requestTimes()
		for i := 1; i < len(asked); i++ {
			if gap := asked[i] - asked[i-1]; gap > 10*sec {
				t.Errorf("%v without a try", gap)
			}
		}
		e := onlyEntry(t, r)
		if e.Attempt != 0 || len(e.Must) != 1 || len(e.Maybe) != 0 {
			t.Errorf("entry %+v", e)
		}
	})
}

func TestRetryAfterIsHonored(t *testing.T) {
	withRig(t, 3, simple("1s", "5m", "4h"), func(r *rig) {
		r.respond = func(_ context.Context, n int, _ *notify.Message) notify.Result {
			if n == 1 {
				return notify.Result{Err: errRefused, Retryable: true, RetryAfter: 40 * sec}
			}
			return notify.Result{}
		}
		r.fire("a")
		r.until(120 * sec)
		asked := r.requestTimes()
		if len(asked) != 2 || asked[1]-asked[0] < 40*sec || asked[1]-asked[0] > 42*sec {
			t.Errorf("requests at %v", asked)
		}
	})
}

func TestRetryAfterIsLimited(t *testing.T) {
	withRig(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		r.respond = func(_ context.Context, n int, _ *notify.Message) notify.Result {
			if n == 1 {
				return notify.Result{Err: errRefused, Retryable: true, RetryAfter: time.Hour}
			}
			return notify.Result{}
		}
		r.fire("a")
		r.until(10 * time.Minute)
		r.expect("5m1s hook firing a")
	})
}

// After a permanent error there is no retry before the next interval. But each node tries once,
// because the cause may be local.
func TestPermanentFailure(t *testing.T) {
	withRig(t, 2, simple("1s", "1m", "4h"), func(r *rig) {
		r.respond = func(_ context.Context, n int, _ *notify.Message) notify.Result {
			if time.Since(r.zero) > 70*sec {
				return notify.Result{}
			}
			return notify.Result{Err: errRefused, Reason: "clientError"}
		}
		r.fire("a")
		r.until(30 * sec)
		asked := r.requestTimes()
		if len(asked) != 2 || asked[1]-asked[0] > sec {
			t.Errorf("requests at %v", asked)
		}
		r.until(130 * sec)
		asked = r.requestTimes()
		if len(asked) != 4 || asked[2]-asked[1] < 60*sec || asked[3]-asked[2] < 60*sec {
			t.Errorf("requests at %v", asked)
		}
		if len(r.notifications()) != 1 || len(r.ledger.stats().history) != 4 {
			t.Errorf("notified %v, history %v", r.notifications(), r.ledger.stats().history)
		}
	})
}

// After a failure on one node, the next node delivers at once.
func TestNextRankAfterFailure(t *testing.T) {
	withRig(t, 3, simple("1s", "5m", "4h"), func(r *rig) {
		for _, n := range r.nodes {
			n.ledger.mu.Lock()
			n.ledger.latency = 5 * ms
			n.ledger.mu.Unlock()
		}
		r.respond = func(_ context.Context, n int, _ *notify.Message) notify.Result {
			if n <= 2 {
				return notify.Result{Err: errRefused, Retryable: true}
			}
			return notify.Result{}
		}
		r.fire("a")
		r.until(10 * sec)
		if m := r.last(); len(r.notifications()) != 1 || m.node != "n1" || m.at > 1*sec+1500*ms {
			t.Errorf("notified %v by %s", r.notifications(), m.node)
		}
	})
}
