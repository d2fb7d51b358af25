package dispatcher_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
)

// These tests have three nodes, of which one can never deliver, as with an outdated secret file or a
// firewall rule. The receiver works for the other two, except during an outage.

// responder returns the result of a request.
type responder = func(context.Context, int, *notify.Message) notify.Result

func always(res notify.Result) responder {
	return func(context.Context, int, *notify.Message) notify.Result { return res }
}

var (
	getsForbidden = always(notify.Result{Err: errRefused, Status: http.StatusForbidden})
	cannotConnect = always(notify.Result{Err: errRefused, Retryable: true, Unsent: true, Unreached: true})
	neverResponds = succeedsAfter(time.Hour)
)

// brokenNode describes the node that cannot deliver.
type brokenNode struct {
	respond  responder
	isLeader bool
	// ahead is how far the node's clock is ahead.
	ahead time.Duration
}

// inEachRank runs f in one cluster for each rank that the broken node can have. The leader reaches the
// ledger faster than the other nodes, so it wins if they all claim at once.
func (b brokenNode) inEachRank(t *testing.T, yaml string, f func(tc *testCluster, rank int)) {
	t.Helper()
	for rank := range 3 {
		withCluster(t, 3, yaml, func(tc *testCluster) {
			leader := tc.nodes[(rank+1)%3]
			if b.isLeader {
				leader = tc.nodes[rank]
			}
			tc.ledger.setClock(leader.now)
			for _, n := range tc.nodes {
				n.ledger.mu.Lock()
				n.ledger.latency = 4 * ms
				if n == leader {
					n.ledger.latency = 2 * ms
				}
				n.ledger.mu.Unlock()
			}
			tc.nodes[rank].respond = b.respond
			tc.nodes[rank].clockOffset.Store(int64(b.ahead))
			f(tc, rank)
		})
	}
}

// expectOneBy waits until the deadline, and checks that there has been exactly one notification.
func (tc *testCluster) expectOneBy(deadline time.Duration, rank int) {
	tc.t.Helper()
	tc.sleepUntil(deadline)
	if got := tc.notifications(); len(got) != 1 {
		tc.t.Errorf("broken node in rank %d: notified %v after requests at %v, want once by %v", rank, got, tc.requestTimes(), deadline)
	}
	tc.clearNotifications()
}

// I1: the broken node gets its turns, but does not win every claim.
func TestNodesTakeTurnsRetrying(t *testing.T) {
	for name, b := range map[string]brokenNode{
		"leader":                          {respond: cannotConnect, isLeader: true},
		"follower":                        {respond: cannotConnect},
		"leader with a clock ahead":       {respond: cannotConnect, isLeader: true, ahead: 2 * sec},
		"follower with a clock ahead":     {respond: cannotConnect, ahead: 2 * sec},
		"follower with a clock 30s ahead": {respond: cannotConnect, ahead: 30 * sec},
	} {
		t.Run(name, func(t *testing.T) {
			b.inEachRank(t, simpleConfig("1s", "5m", "4h"), func(tc *testCluster, rank int) {
				tc.failUntil("hook", 45*sec, unavailable)
				tc.fire("a")
				tc.expectOneBy(45*sec+minute, rank)
			})
		})
	}
}

// After a permanent error, the ledger has a back-off of a group interval. The nodes whose own error was
// temporary wait only for a minute, even if they have forgotten that error.
func TestPermanentErrorOfOneNodeDelaysOthersByAMinute(t *testing.T) {
	yaml := simpleConfig("1s", "5m", "4h")
	for name, c := range map[string]struct {
		resolves bool
		reloads  int // 20 s apart, from the end of the outage
	}{
		"firing":                   {},
		"resolved":                 {resolves: true},
		"firing, after a reload":   {reloads: 1},
		"resolved, after a reload": {resolves: true, reloads: 1},
		"frequent reloads":         {reloads: 3},
	} {
		t.Run(name, func(t *testing.T) {
			brokenNode{respond: getsForbidden}.inEachRank(t, yaml, func(tc *testCluster, rank int) {
				end := 70 * sec
				tc.fire("a")
				if c.resolves {
					tc.expectOneBy(minute, rank)
					tc.resolve("a")
					end += 5 * minute
				}
				tc.failUntil("hook", end, unavailable)
				for i := range c.reloads {
					tc.sleepUntil(end + time.Duration(i)*20*sec)
					tc.reloadUnchanged(yaml)
				}
				tc.expectOneBy(end+minute+5*sec, rank)
			})
		})
	}
}

// A node whose send has hung for 55 s would hold its next claim for three times as long. It leaves the
// next 55 s to the other nodes, so they notice the end of an outage in that time.
func TestHungNodePausesAfterItsSend(t *testing.T) {
	for _, isLeader := range []bool{true, false} {
		brokenNode{respond: neverResponds, isLeader: isLeader}.inEachRank(t, simpleConfig("1s", "5m", "4h"), func(tc *testCluster, rank int) {
			tc.failUntil("hook", 80*sec, unavailable)
			tc.fire("a")
			tc.expectOneBy(110*sec, rank)
		})
	}
}

// Without other nodes, a pause would only delay the notification.
func TestSingleNodeDoesNotPauseAfterAHungSend(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
		tc.respond = succeedsAfter(70 * sec)
		tc.fire("a")
		tc.sleepUntil(3 * minute)
		if got := tc.requestTimes(); len(got) != 2 || got[1] > minute {
			t.Errorf("requests at %v, want a second one right after the first deadline", got)
		}
	})
}

// The broken node's short back-off must not replace the wait that the receiver has asked for.
func TestRetryAfterIsHonoredBesideABrokenNode(t *testing.T) {
	const retryAfter = 30 * sec
	for _, isLeader := range []bool{true, false} {
		brokenNode{respond: cannotConnect, isLeader: isLeader}.inEachRank(t, simpleConfig("1s", "5m", "4h"), func(tc *testCluster, rank int) {
			var arrived []time.Duration // guarded by tc.mu
			tc.respond = func(context.Context, int, *notify.Message) notify.Result {
				tc.mu.Lock()
				defer tc.mu.Unlock()
				arrived = append(arrived, time.Since(tc.t0))
				return notify.Result{Err: errRefused, Retryable: true, Status: http.StatusTooManyRequests, RetryAfter: retryAfter}
			}
			tc.fire("a")
			tc.sleepUntil(10 * minute)
			tc.mu.Lock()
			defer tc.mu.Unlock()
			if len(arrived) < 8 {
				tc.t.Errorf("broken node in rank %d: requests at %v, want at least 8", rank, arrived)
			}
			for i := 1; i < len(arrived); i++ {
				if arrived[i]-arrived[i-1] < retryAfter {
					tc.t.Fatalf("broken node in rank %d: requests at %v, want them at least %v apart", rank, arrived, retryAfter)
				}
			}
		})
	}
}
