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
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

const ms = time.Millisecond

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
