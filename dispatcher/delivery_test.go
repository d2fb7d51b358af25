package dispatcher_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

const ms = time.Millisecond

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

func onlyEntry(t *testing.T, r *rig) model.Entry {
	t.Helper()
	r.ledger.mu.Lock()
	defer r.ledger.mu.Unlock()
	if len(r.ledger.entries) != 1 {
		t.Fatalf("%d entries, want 1", len(r.ledger.entries))
	}
	for _, e := range r.ledger.entries {
		return *e
	}
	panic("unreachable")
}

// An alert that resolves before any delivery succeeded still gets a resolved notification.
func TestUndeliveredAlertGetsResolvedNotification(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		r.respond = failsBefore(r, 25*sec)
		n := r.nodes[0]
		n.fire("a")
		r.until(5 * sec)
		n.resolve("a")
		r.until(60 * sec)
		if len(r.notifications()) != 1 || r.notifications()[0].resolved != "a" || r.notifications()[0].firing != "" {
			t.Errorf("notified %v", r.notifications())
		}
		if len(n.Groups(allGroups)) != 0 {
			t.Error("the group is still there")
		}
	})
}

// An alert stays in its group until each integration was notified of its end.
func TestResolvedIsKeptForEachIntegration(t *testing.T) {
	conf := replaceOnce(simple("1s", "10s", "4h"), "  - url: http://localhost/", "  - url: http://localhost/\n  - url: http://localhost/2")
	withRig(t, 1, conf, func(r *rig) {
		n := r.nodes[0]
		n.fire("a", "b")
		r.until(5 * sec)
		r.clear()
		r.respond = func(ctx context.Context, k int, m *notify.Message) notify.Result {
			if time.Since(r.zero) < 25*sec && k%2 == 0 {
				return notify.Result{Err: errRefused}
			}
			return notify.Result{}
		}
		n.resolve("a")
		r.until(100 * sec)
		var got []string
		for _, m := range r.notifications() {
			got = append(got, m.receiver+" "+m.firing+" "+m.resolved)
		}
		slices.Sort(got)
		if want := []string{"hook b a", "hook/1 b a"}; !slices.Equal(got, want) {
			t.Errorf("notified %v", got)
		}
		if gs := n.Groups(dispatcher.GroupFilter{Resolved: true}); len(gs) != 1 || len(gs[0].Alerts) != 1 {
			t.Errorf("groups %+v", gs)
		}
	})
}

// If a resolved message may have been delivered and the alert fires again, it is notified again.
func TestRefireAfterResolvedInDoubtNotifies(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.fire("a")
		r.until(5 * sec)
		r.respond = failsBefore(r, 25*sec)
		n.resolve("a")
		r.until(15 * sec)
		n.fire("a")
		r.until(60 * sec)
		if len(r.notifications()) != 2 || r.notifications()[1].firing != "a" {
			t.Errorf("notified %v", r.notifications())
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

// I12: if the first rank is dead, the next sends within 1.5 s of the tick, and so on.
func TestDeadFirstRank(t *testing.T) {
	for dead := 1; dead <= 2; dead++ {
		withRig(t, 3, simple("1s", "5m", "4h"), func(r *rig) {
			for _, n := range r.nodes {
				n.ledger.mu.Lock()
				n.ledger.latency = 10 * ms
				n.ledger.mu.Unlock()
			}
			for _, n := range r.nodes[dead:] {
				n.fire("a")
			}
			r.until(60 * sec)
			if m := r.last(); len(r.notifications()) != 1 || m.at > 1*sec+1500*ms || m.at < 1*sec+time.Duration(dead)*500*ms {
				t.Errorf("%d dead: notified %v", dead, r.notifications())
			}
		})
	}
}

// I2: only one node sends, even if the ledger's latency exceeds the turn interval, so that all
// nodes claim.
func TestOneSendUnderQuorum(t *testing.T) {
	withRig(t, 3, simple("1s", "10s", "4h"), func(r *rig) {
		for _, n := range r.nodes {
			n.ledger.mu.Lock()
			n.ledger.latency, n.ledger.rank = 700*ms, 0
			n.ledger.mu.Unlock()
		}
		r.fire("a", "b")
		r.until(9 * sec)
		if len(r.notifications()) != 1 {
			t.Fatalf("notified %v", r.notifications())
		}
		r.resolve("a")
		r.until(60 * sec)
		if len(r.notifications()) != 2 || r.notifications()[1].resolved != "a" {
			t.Errorf("notified %v", r.notifications())
		}
	})
}

// I7: a silence that is acknowledged before the grant applies to the message.
func TestSilenceBeforeGrantIsHonored(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.ledger.mu.Lock()
		n.ledger.latency = 200 * ms
		n.ledger.mu.Unlock()
		n.fire("a", "b")
		r.until(1100 * ms)
		r.silences.put("s", "a", time.Now(), time.Now().Add(time.Hour))
		r.until(60 * sec)
		r.expect("1.2s hook firing b")
		if e := onlyEntry(t, r); len(e.Must) != 1 || e.Claim != nil {
			t.Errorf("entry %+v", e)
		}
	})
}

// If such a silence mutes all alerts, the claim is released and nothing is sent.
func TestSilenceOfEverythingReleases(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.ledger.mu.Lock()
		n.ledger.latency = 200 * ms
		n.ledger.mu.Unlock()
		n.fire("a")
		r.until(1100 * ms)
		r.silences.put("s", "a", time.Now(), time.Now().Add(30*sec))
		r.until(20 * sec)
		r.expect()
		if e := onlyEntry(t, r); e.Claim != nil || len(e.Must)+len(e.Maybe) != 0 || r.ledger.stats().grants != 1 {
			t.Errorf("entry %+v after %d grants", e, r.ledger.stats().grants)
		}
		if n.Pending() != 0 {
			t.Errorf("%d deliveries pending", n.Pending())
		}
		r.until(60 * sec)
		r.expect("32.3s hook firing a")
	})
}

// A resolved alert that fires again during the claim is not notified as resolved.
func TestRefireBeforeGrant(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.fire("a", "b")
		r.until(5 * sec)
		n.ledger.mu.Lock()
		n.ledger.latency = 200 * ms
		n.ledger.mu.Unlock()
		n.resolve("a")
		r.until(11*sec + 100*ms)
		n.fire("a")
		r.until(100 * sec)
		r.expect("1s hook firing a,b")
	})
}

// I13: a claim that is granted during a reload is released.
func TestReloadBetweenClaimAndGrant(t *testing.T) {
	conf := simple("1s", "10s", "4h")
	withRig(t, 1, conf, func(r *rig) {
		n := r.nodes[0]
		n.ledger.mu.Lock()
		n.ledger.latency = 200 * ms
		n.ledger.mu.Unlock()
		n.fire("a")
		r.until(1100 * ms)
		n.apply(1, conf)
		r.until(60 * sec)
		if len(r.notifications()) != 1 || r.ledger.stats().grants != 2 {
			t.Errorf("notified %v after %d grants", r.notifications(), r.ledger.stats().grants)
		}
	})
}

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

// An alert that resolves while another node holds a claim to notify it as firing stays until the
// claim ends. The message may be delivered, and the receiver then needs the resolved notification.
func TestResolvedUnderAnothersClaimIsKept(t *testing.T) {
	withRig(t, 2, simple("1s", "5s", "4h"), func(r *rig) {
		r.respond = func(_ context.Context, k int, _ *notify.Message) notify.Result { return notify.Result{} }
		dead, other := r.nodes[0], r.nodes[1]
		dead.respond = func(context.Context, int, *notify.Message) notify.Result {
			dead.gone.Store(true)
			dead.overlays.mu.Lock()
			dead.overlays.gone = true
			dead.overlays.mu.Unlock()
			dead.ledger.mu.Lock()
			defer dead.ledger.mu.Unlock()
			dead.ledger.unresponsive = true
			return notify.Result{}
		}
		r.fire("a")
		r.until(2 * sec)
		r.expect("1s hook firing a")
		other.resolve("a")
		r.until(20 * sec)
		r.expect("11s hook resolved a")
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

// A settlement that gets no response is reported later, and nothing is sent twice meanwhile.
func TestUnansweredSettlement(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		r.respond = func(context.Context, int, *notify.Message) notify.Result {
			n.loseQuorum()
			return notify.Result{}
		}
		n.fire("a")
		r.until(60 * sec)
		r.expect("1s hook firing a")
		n.ledger.restore()
		r.until(64 * sec)
		if len(r.ledger.stats().history) != 1 {
			t.Errorf("history %v", r.ledger.stats().history)
		}
		n.overlays.drain(r.ledger)
		r.until(200 * sec)
		r.expect()
		if e := onlyEntry(t, r); len(e.Must) != 1 || len(e.Maybe) != 0 {
			t.Errorf("entry %+v", e)
		}
	})
}

// If the leader is known but never responds, the message is sent at most once more, because its
// claim expires unsettled.
func TestUnresponsiveLedger(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		r.respond = func(context.Context, int, *notify.Message) notify.Result {
			n.ledger.mu.Lock()
			defer n.ledger.mu.Unlock()
			n.ledger.unresponsive = true
			return notify.Result{}
		}
		n.fire("a")
		r.until(100 * sec)
		if len(r.notifications()) > 2 || r.notifications()[0].at != sec {
			t.Errorf("notified %v", r.notifications())
		}
		r.clear()
		n.fire("b")
		r.until(120 * sec)
		if len(r.notifications()) != 1 || r.notifications()[0].firing != "a,b" || !r.notifications()[0].degraded {
			t.Errorf("notified %v", r.notifications())
		}
	})
}

func TestTimeIntervals(t *testing.T) {
	// The bubble begins at midnight, UTC, of a Saturday.
	conf := simple("1s", "10m", "4h") + `
time_intervals:
- name: night
  time_intervals: [{times: [{start_time: "00:00", end_time: "01:00"}]}]
- name: day
  time_intervals: [{times: [{start_time: "01:00", end_time: "24:00"}]}]
`
	muted := replaceOnce(conf, "  group_by", "  routes:\n  - receiver: hook\n    matchers: [job = m]\n    mute_time_intervals: [night]\n  - receiver: hook\n    matchers: [job = a]\n    active_time_intervals: [day]\n  group_by")
	withRig(t, 1, muted, func(r *rig) {
		n := r.nodes[0]
		for _, s := range []string{"muted job=m", "active job=a"} {
			n.Post([]alert.Alert{newAlert(s, time.Now(), time.Now().Add(9*time.Hour), time.Now())})
		}
		r.until(30 * time.Minute)
		r.expect()
		for _, g := range n.Groups(allGroups) {
			want := "night"
			if g.Labels.Get("job") == "a" {
				want = "day"
			}
			if len(g.MutedBy) != 1 || g.MutedBy[0] != want || g.Alerts[0].Status.State != "suppressed" {
				t.Errorf("group %+v", g)
			}
		}
		r.until(70 * time.Minute)
		r.sort()
		if len(r.notifications()) != 2 || r.notifications()[0].at != 60*time.Minute+sec {
			t.Errorf("notified %v", r.notifications())
		}
	})
}

// I18: the number of goroutines returns to its baseline.
func TestNoGoroutineIsLeft(t *testing.T) {
	before := runtime.NumGoroutine()
	withRig(t, 3, simple("1s", "10s", "4h"), func(r *rig) {
		synctest.Wait()
		quiet := runtime.NumGoroutine()
		r.respond = failsBefore(r, 30*sec)
		for i := range 50 {
			r.fire("a job=j" + string(rune('0'+i)))
		}
		r.until(120 * sec)
		synctest.Wait() // let the work that starts now finish
		if now := runtime.NumGoroutine(); now > quiet {
			t.Errorf("%d goroutines, %d before", now, quiet)
		}
		if len(r.notifications()) != 50 {
			t.Errorf("%d told", len(r.notifications()))
		}
	})
	// The runtime counts the last ones for a moment after the bubble's end.
	for end := time.Now().Add(time.Minute); runtime.NumGoroutine() > before+1; runtime.Gosched() {
		if time.Now().After(end) {
			t.Fatalf("%d goroutines, %d before", runtime.NumGoroutine(), before)
		}
	}
}

// Deliveries that wait for another node's claim have no goroutine, and end with the claim.
func TestWaitForAnotherNode(t *testing.T) { // not parallel: it counts goroutines
	const groups = 40
	withRig(t, 3, simple("1s", "1m", "4h"), func(r *rig) {
		pending := func() (sum int) {
			for _, n := range r.nodes {
				sum += n.Pending()
			}
			return sum
		}
		synctest.Wait()
		quiet := runtime.NumGoroutine()
		r.respond = sleeps(200 * time.Millisecond)
		for i := range groups {
			r.fire(fmt.Sprintf("a job=j%d", i))
		}
		r.until(1100 * time.Millisecond)
		// A send has two goroutines: the attempt and its supervisor.
		if more := runtime.NumGoroutine() - quiet; more >= 3*groups || pending() != 3*groups {
			t.Errorf("%d goroutines for %d sends, %d pending deliveries", more, groups, pending())
		}
		r.until(1300 * time.Millisecond)
		if n := pending(); n != 0 {
			t.Errorf("%d deliveries still wait after the settlement", n)
		}
	})
}
