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

func onlyEntry(t *testing.T, tc *testCluster) model.Entry {
	t.Helper()
	tc.ledger.mu.Lock()
	defer tc.ledger.mu.Unlock()
	if len(tc.ledger.entries) != 1 {
		t.Fatalf("%d entries, want 1", len(tc.ledger.entries))
	}
	for _, e := range tc.ledger.entries {
		return *e
	}
	panic("unreachable")
}

// An alert that is too old to be notified as firing still gets a resolved notification, because an attempt
// may have arrived.
func TestUndeliveredAlertGetsResolvedNotification(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		tc.respond = failsBefore(tc, 905*sec)
		n := tc.nodes[0]
		n.fire("a")
		tc.sleepUntil(5 * sec)
		n.resolve("a")
		tc.sleepUntil(20 * minute)
		if len(tc.notifications()) != 1 || tc.notifications()[0].resolved != "a" || tc.notifications()[0].firing != "" {
			t.Errorf("notified %v, want only the resolved notification of a", tc.notifications())
		}
		if len(n.Groups(allGroups)) != 0 {
			t.Error("the group is still there")
		}
	})
}

// An alert stays in its group until each integration was notified of its end.
func TestResolvedIsKeptForEachIntegration(t *testing.T) {
	conf := replaceOnce(simpleConfig("1s", "10s", "4h"), "  - url: http://localhost/", "  - url: http://localhost/\n  - url: http://localhost/2")
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a", "b")
		tc.sleepUntil(5 * sec)
		tc.clearNotifications()
		tc.respond = func(ctx context.Context, k int, m *notify.Message) notify.Result {
			if time.Since(tc.t0) < 25*sec && k%2 == 0 {
				return notify.Result{Err: errRefused}
			}
			return notify.Result{}
		}
		n.resolve("a")
		tc.sleepUntil(100 * sec)
		var got []string
		for _, m := range tc.notifications() {
			got = append(got, m.receiver+" "+m.firing+" "+m.resolved)
		}
		slices.Sort(got)
		if want := []string{"hook b a", "hook/1 b a"}; !slices.Equal(got, want) {
			t.Errorf("notified %v, want b firing and a resolved once at each integration", got)
		}
		if gs := n.Groups(dispatcher.GroupFilter{Resolved: true}); len(gs) != 1 || len(gs[0].Alerts) != 1 {
			t.Errorf("groups = %+v, want one group with one alert", gs)
		}
	})
}

// If a resolved message may have been delivered and the alert fires again, it is notified again.
func TestRefireAfterResolvedInDoubtNotifies(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a")
		tc.sleepUntil(5 * sec)
		tc.respond = failsBefore(tc, 25*sec)
		n.resolve("a")
		tc.sleepUntil(15 * sec)
		n.fire("a")
		tc.sleepUntil(60 * sec)
		if len(tc.notifications()) != 2 || tc.notifications()[1].firing != "a" {
			t.Errorf("notified %v, want a second notification with a firing", tc.notifications())
		}
	})
}

// I12: if the first one or two ranks are dead, the next rank sends within 1.5 s of the tick.
func TestDeadFirstRank(t *testing.T) {
	for dead := 1; dead <= 2; dead++ {
		withCluster(t, 3, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
			for _, n := range tc.nodes {
				n.ledger.mu.Lock()
				n.ledger.latency = 10 * ms
				n.ledger.mu.Unlock()
			}
			for _, n := range tc.nodes[dead:] {
				n.fire("a")
			}
			tc.sleepUntil(60 * sec)
			if m := tc.lastNotification(); len(tc.notifications()) != 1 || m.at > 1*sec+1500*ms || m.at < 1*sec+time.Duration(dead)*500*ms {
				t.Errorf("%d dead ranks: notified %v, want one notification at the next rank's turn", dead, tc.notifications())
			}
		})
	}
}

// I2: only one node sends, even if the ledger's latency exceeds the turn interval, so that all
// nodes claim.
func TestOneSendUnderQuorum(t *testing.T) {
	withCluster(t, 3, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		for _, n := range tc.nodes {
			n.ledger.mu.Lock()
			n.ledger.latency, n.ledger.rank = 700*ms, 0
			n.ledger.mu.Unlock()
		}
		tc.fire("a", "b")
		tc.sleepUntil(9 * sec)
		if len(tc.notifications()) != 1 {
			t.Fatalf("notified %v, want one notification", tc.notifications())
		}
		tc.resolve("a")
		tc.sleepUntil(60 * sec)
		if len(tc.notifications()) != 2 || tc.notifications()[1].resolved != "a" {
			t.Errorf("notified %v, want a second notification with a resolved", tc.notifications())
		}
	})
}

// I13: a claim that is granted during a reload is released.
func TestReloadBetweenClaimAndGrant(t *testing.T) {
	conf := simpleConfig("1s", "10s", "4h")
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		n.ledger.mu.Lock()
		n.ledger.latency = 200 * ms
		n.ledger.mu.Unlock()
		n.fire("a")
		tc.sleepUntil(1100 * ms)
		n.apply(1, conf)
		tc.sleepUntil(60 * sec)
		if len(tc.notifications()) != 1 || tc.ledger.stats().grants != 2 {
			t.Errorf("notified %v after %d grants, want one notification after two grants", tc.notifications(), tc.ledger.stats().grants)
		}
	})
}

// An alert that resolves while another node holds a claim to notify it as firing stays until the
// claim ends. The message may or may not be delivered, so it is sent again, and then resolved.
func TestResolvedUnderAnothersClaimIsKept(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "5s", "4h"), func(tc *testCluster) {
		tc.respond = func(_ context.Context, k int, _ *notify.Message) notify.Result { return notify.Result{} }
		dead, survivor := tc.nodes[0], tc.nodes[1]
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
		tc.fire("a")
		tc.sleepUntil(2 * sec)
		tc.expect("1s hook firing a")
		survivor.resolve("a")
		tc.sleepUntil(20 * sec)
		tc.expectMessages("hook firing a", "hook resolved a")
	})
}

// A settlement that gets no response is reported later, and nothing is sent twice meanwhile.
func TestUnansweredSettlement(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		tc.respond = func(context.Context, int, *notify.Message) notify.Result {
			n.loseQuorum()
			return notify.Result{}
		}
		n.fire("a")
		tc.sleepUntil(60 * sec)
		tc.expect("1s hook firing a")
		n.ledger.restoreQuorum()
		tc.sleepUntil(64 * sec)
		if len(tc.ledger.stats().history) != 1 {
			t.Errorf("history = %v, want one entry", tc.ledger.stats().history)
		}
		n.overlays.drain(tc.ledger)
		tc.sleepUntil(200 * sec)
		tc.expect()
		if e := onlyEntry(t, tc); len(e.Must) != 1 || len(e.Maybe) != 0 {
			t.Errorf("entry = %+v, want one alert in Must and none in Maybe", e)
		}
	})
}

// If the leader is known but never responds, the message is sent at most once more, because its
// claim expires unsettled.
func TestUnresponsiveLedger(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		tc.respond = func(context.Context, int, *notify.Message) notify.Result {
			n.ledger.mu.Lock()
			defer n.ledger.mu.Unlock()
			n.ledger.unresponsive = true
			return notify.Result{}
		}
		n.fire("a")
		tc.sleepUntil(100 * sec)
		if len(tc.notifications()) > 2 || tc.notifications()[0].at != sec {
			t.Errorf("notified %v, want a notification at 1s and at most one duplicate", tc.notifications())
		}
		tc.clearNotifications()
		n.fire("b")
		tc.sleepUntil(120 * sec)
		if len(tc.notifications()) != 1 || tc.notifications()[0].firing != "a,b" || !tc.notifications()[0].degraded {
			t.Errorf("notified %v, want one degraded notification of a,b", tc.notifications())
		}
	})
}

// I18: the number of goroutines returns to its baseline.
func TestNoGoroutineIsLeft(t *testing.T) {
	before := runtime.NumGoroutine()
	withCluster(t, 3, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		synctest.Wait()
		baseline := runtime.NumGoroutine()
		tc.respond = failsBefore(tc, 30*sec)
		for i := range 50 {
			tc.fire("a job=j" + string(rune('0'+i)))
		}
		tc.sleepUntil(120 * sec)
		synctest.Wait() // let the work that starts now finish
		if now := runtime.NumGoroutine(); now > baseline {
			t.Errorf("got %d goroutines, want at most the %d from before the alerts", now, baseline)
		}
		if len(tc.notifications()) != 50 {
			t.Errorf("got %d notifications, want 50", len(tc.notifications()))
		}
	})
	// The runtime still counts the last goroutines for a moment after the bubble has ended.
	for end := time.Now().Add(time.Minute); runtime.NumGoroutine() > before+1; runtime.Gosched() {
		if time.Now().After(end) {
			t.Fatalf("got %d goroutines, want the %d from before the test", runtime.NumGoroutine(), before)
		}
	}
}

// Deliveries that wait for another node's claim have no goroutine, and end with the claim.
func TestWaitForAnotherNode(t *testing.T) { // not parallel: it counts goroutines
	const groups = 40
	withCluster(t, 3, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
		pending := func() (sum int) {
			for _, n := range tc.nodes {
				sum += n.Pending()
			}
			return sum
		}
		synctest.Wait()
		baseline := runtime.NumGoroutine()
		tc.respond = succeedsAfter(200 * time.Millisecond)
		for i := range groups {
			tc.fire(fmt.Sprintf("a job=j%d", i))
		}
		tc.sleepUntil(1100 * time.Millisecond)
		// A send has two goroutines: the attempt and its supervisor.
		if extra := runtime.NumGoroutine() - baseline; extra >= 3*groups || pending() != 3*groups {
			t.Errorf("got %d goroutines for %d sends and %d pending deliveries, want fewer than three goroutines and exactly three deliveries per send", extra, groups, pending())
		}
		tc.sleepUntil(1300 * time.Millisecond)
		if n := pending(); n != 0 {
			t.Errorf("%d deliveries still wait after the settlement", n)
		}
	})
}
