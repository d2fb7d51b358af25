package dispatcher_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
)

// suspend simulates one suspension of the node for d, right before it writes its next request. The
// node is unreachable meanwhile, and its timers stop.
func (n *node) suspend(d time.Duration) {
	done := false
	n.beforeSend = func() {
		if done {
			return
		}
		done = true
		n.ledger.mu.Lock()
		n.ledger.unresponsive = true
		n.ledger.mu.Unlock()
		time.Sleep(d)
		n.ledger.mu.Lock()
		n.ledger.unresponsive = false
		n.ledger.mu.Unlock()
	}
}

// I9, I17: a sender that was suspended between its grant and the write checks its lease first,
// because another node has sent a newer state meanwhile.
func TestSuspendedSenderSendsNoStaleState(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		tc.nodes[0].suspend(40 * sec)
		tc.fire("a")
		tc.sleepUntil(20 * sec)
		tc.expect("11s hook firing a")
		tc.nodes[1].resolve("a")
		tc.sleepUntil(35 * sec)
		tc.expect("21.5s hook resolved a")
		tc.nodes[0].resolve("a")
		tc.sleepUntil(100 * sec)
		tc.expect()
		if got := gauge(t, tc.nodes[0], "tocsin_notifications_kept_back_total"); got != 1 {
			t.Errorf("%v messages were held back, want 1", got)
		}
	})
}

// I17: an old view does not notify an alert as firing after another node's resolved notification,
// even if that notification failed, because it may have arrived.
func TestOldViewInDoubtIsNotSent(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "10m", "4h"), func(tc *testCluster) {
		tc.nodes[1].apply(1, simpleConfig("1s", "10s", "4h"))
		tc.fire("a")
		tc.sleepUntil(590 * sec)
		tc.expect("1s hook firing a")
		// The first node retries its view of both alerts, while the second ticks after a has resolved.
		tc.nodes[0].respond = failsBefore(tc, 12*minute)
		tc.nodes[1].respond = failsBefore(tc, time.Hour)
		tc.fire("b")
		tc.sleepUntil(605 * sec)
		tc.resolve("a")
		tc.sleepUntil(19 * minute)
		tc.expectMessages("hook firing b")
	})
}

// I17: after a node is back in sync, its old view does not notify an alert as firing that its peers
// have already notified as resolved.
func TestOldViewIsNotSent(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "10m", "4h"), func(tc *testCluster) {
		// The other node ticks again while this node is suspended.
		tc.nodes[1].apply(1, simpleConfig("1s", "10s", "4h"))
		tc.nodes[0].suspend(40 * sec)
		tc.fire("a")
		tc.sleepUntil(20 * sec)
		tc.nodes[1].resolve("a")
		tc.sleepUntil(35 * sec)
		tc.expect("11s hook firing a", "21.5s hook resolved a")
		// The suspended node receives the resolved alert as soon as it resumes, before its next
		// tick.
		tc.nodes[0].resolve("a")
		tc.sleepUntil(30 * time.Minute)
		tc.expect()
	})
}

// I17: an old view does not end a group because it lacks a newer alert that peers have notified.
func TestOldViewDoesNotEndTheGroup(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "60s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		setUnresponsive := func(unresponsive bool) {
			n.ledger.mu.Lock()
			defer n.ledger.mu.Unlock()
			n.ledger.unresponsive = unresponsive
		}
		tc.nodes[1].apply(1, simpleConfig("1s", "10s", "4h"))
		tc.fire("a")
		tc.sleepUntil(55 * sec)
		tc.resolve("a")
		tc.nodes[1].fire("b")
		// The first node's view at 61s lacks b, and that node cannot send before the other node
		// does.
		setUnresponsive(true)
		tc.sleepUntil(64 * sec)
		n.fire("b")
		setUnresponsive(false)
		tc.expect("1s hook firing a", "1m1.5s hook firing b resolved a")
		tc.sleepUntil(30 * time.Minute)
		tc.expect()
	})
}

// Nodes with different alerts, as when a partition heals, each send one message for a tick. They do not keep
// correcting each other.
func TestOneMessagePerTick(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "60s", "4h"), func(tc *testCluster) {
		tc.respond = succeedsAfter(sec)
		tc.nodes[0].fire("a")
		tc.nodes[1].fire("b")
		tc.sleepUntil(30 * sec)
		tc.expect("2s hook firing a", "3s hook firing b")
		tc.fire("a", "b")
		tc.sleepUntil(30 * time.Minute)
		tc.expect("1m2s hook firing a,b")
	})
}

// I17: an old view does not end a group in which another alert is in doubt. Alert b fires between
// the ticks of the two nodes. In the first case, the response to the notification of b is lost. In
// the second, the sender notifies alert a before it learns that a has resolved.
func TestOldViewDoesNotEndAGroupInDoubt(t *testing.T) {
	staggerTicks := func(tc *testCluster) (*node, *node) {
		second, first := tc.nodes[0], tc.nodes[1]
		for rank, n := range []*node{first, second} {
			n.ledger.mu.Lock()
			n.ledger.rank = rank
			n.ledger.mu.Unlock()
		}
		second.fire("a")
		tc.sleepUntil(300 * ms)
		first.fire("a")
		return first, second
	}
	t.Run("the response is lost", func(t *testing.T) {
		withCluster(t, 2, simpleConfig("1s", "60s", "4h"), func(tc *testCluster) {
			tc.nodes[1].respond = func(context.Context, int, *notify.Message) notify.Result {
				if at := time.Since(tc.t0); at > 55*sec && at < 70*sec {
					return notify.Result{Err: errRefused, Retryable: true}
				}
				return notify.Result{}
			}
			staggerTicks(tc)
			tc.sleepUntil(55 * sec)
			tc.expect("1.3s hook firing a")
			tc.resolve("a")
			tc.sleepUntil(61*sec + 100*ms)
			tc.fire("b")
			tc.sleepUntil(10 * time.Minute)
			for _, m := range tc.notifications() {
				if m.firing != "b" {
					t.Errorf("notified %v while b fires", m)
				}
			}
			if len(tc.notifications()) == 0 {
				t.Error("nothing was notified")
			}
		})
	})
	t.Run("the resolution arrives late", func(t *testing.T) {
		withCluster(t, 2, simpleConfig("1s", "60s", "4h"), func(tc *testCluster) {
			first, second := staggerTicks(tc)
			tc.sleepUntil(60*sec + 900*ms)
			second.resolve("a")
			tc.sleepUntil(61*sec + 100*ms)
			tc.fire("b")
			tc.sleepUntil(61*sec + 400*ms)
			first.resolve("a")
			tc.sleepUntil(10 * time.Minute)
			for i, m := range tc.notifications() {
				if i > 0 && m.firing == "" {
					t.Errorf("notified %v while b fires", m)
				}
			}
			if all := tc.notifications(); len(all) < 2 || all[len(all)-1].resolved != "a" {
				t.Errorf("notified %v, want a resolved in the last notification", all)
			}
		})
	})
}

// The fence also stops a sender that is suspended between two attempts.
func TestSuspendedBetweenAttempts(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.respond = func(context.Context, int, *notify.Message) notify.Result {
			// The node is suspended right after the first attempt fails. Only its wall clock shows
			// the suspension.
			n.clockOffset.Store(int64(time.Minute))
			return notify.Result{Err: errRefused, Retryable: true}
		}
		tc.nodes[1].ledger.mu.Lock()
		tc.nodes[1].ledger.rank = 1
		tc.nodes[1].ledger.mu.Unlock()
		tc.fire("a")
		tc.sleepUntil(5 * sec)
		if got := len(tc.requestTimes()); got != 2 {
			t.Errorf("got %d requests, want one from each node", got)
		}
		if got := tc.notifications(); len(got) != 1 || got[0].node != "n1" {
			t.Errorf("notified %v, want one notification by n1", got)
		}
	})
}

// A node that is suspended without a quorum also decides again.
func TestSuspendedIsolatedSender(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.loseQuorum()
		n.beforeSend = func() {
			if n.clockOffset.CompareAndSwap(0, int64(time.Minute)) {
				n.resolve("b")
			}
		}
		n.fire("a", "b")
		tc.sleepUntil(30 * sec)
		if got := tc.notifications(); len(got) == 0 || got[0].firing != "a,b" || gauge(t, n, "tocsin_notifications_kept_back_total") != 1 {
			t.Errorf("notified %v, want a,b first, after one message was held back (held back: %v)", got, gauge(t, n, "tocsin_notifications_kept_back_total"))
		}
	})
}

// A node without a quorum does not write its request if its peers have sent meanwhile, whether it
// learns that from the ledger or from gossip.
func TestIsolatedSenderIsOvertaken(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
		partition(3, tc.nodes[0])
		tc.nodes[1].ledger.mu.Lock()
		tc.nodes[1].ledger.rank = 0
		tc.nodes[1].ledger.mu.Unlock()
		first := true
		tc.nodes[0].beforeSend = func() {
			if first {
				first = false
				time.Sleep(2 * sec)
				tc.nodes[0].regainQuorum()
			}
		}
		tc.fire("a")
		tc.sleepUntil(3 * time.Minute)
		tc.expect("1s hook firing a")
	})
	withCluster(t, 2, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
		partition(5, tc.nodes...)
		first := true
		tc.nodes[0].beforeSend = func() {
			if first {
				first = false
				time.Sleep(20 * sec) // until it is the next node's turn
			}
		}
		tc.fire("a")
		tc.sleepUntil(3 * time.Minute)
		tc.expect("32.5s hook firing a")
	})
}

// A node without a quorum does not write its request if it learns meanwhile that its peers have
// one.
func TestIsolatedSenderLearnsOfAQuorum(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10m", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		partition(3, n)
		n.beforeSend = func() {
			n.ledger.mu.Lock()
			defer n.ledger.mu.Unlock()
			n.ledger.quorumElsewhere = true
		}
		n.fire("a")
		tc.sleepUntil(2 * time.Minute)
		tc.expect()
		if got := gauge(t, n, "tocsin_notifications_kept_back_total"); got != 1 {
			t.Errorf("%v messages were held back, want 1", got)
		}
	})
}

// unsentWhile returns a responder that cannot be reached while unreachable is set.
func unsentWhile(unreachable *atomic.Bool) func(context.Context, int, *notify.Message) notify.Result {
	return func(context.Context, int, *notify.Message) notify.Result {
		if unreachable.Load() {
			return notify.Result{Err: errRefused, Retryable: true, Unsent: true}
		}
		return notify.Result{}
	}
}

// A node that has lost its whole network knows that nothing was delivered, so its peers send
// nothing again after it returns.
func TestUnsentIsNotDoubted(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		isolated := tc.nodes[0]
		tc.nodes[1].ledger.mu.Lock()
		tc.nodes[1].ledger.rank = 0
		tc.nodes[1].ledger.mu.Unlock()
		var unreachable atomic.Bool
		isolated.respond = unsentWhile(&unreachable)
		tc.fire("a")
		tc.sleepUntil(5 * sec)
		unreachable.Store(true)
		partition(3, isolated)
		tc.fire("b")
		tc.sleepUntil(60 * sec)
		if len(tc.requestTimes()) < 3 {
			t.Fatal("the partitioned node did not try to send")
		}
		unreachable.Store(false)
		isolated.regainQuorum()
		tc.sleepUntil(5 * time.Minute)
		tc.expect("1s hook firing a", "11s hook firing a,b")
		if e := onlyEntry(t, tc); len(e.Maybe) != 0 {
			t.Errorf("Maybe = %v, want no alert in doubt", e.Maybe)
		}
	})
}

// An alert that could not be sent at all, and resolves before any node notified it, is notified
// and resolved during or after the partition.
func TestUnsentAlertGetsResolvedNotification(t *testing.T) {
	for _, healed := range []bool{false, true} {
		withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
			n := tc.nodes[0]
			var unreachable atomic.Bool
			unreachable.Store(true)
			n.respond = unsentWhile(&unreachable)
			n.loseQuorum()
			n.fire("a")
			tc.sleepUntil(15 * sec)
			n.resolve("a")
			tc.sleepUntil(25 * sec)
			tc.expect()
			if healed {
				n.regainQuorum()
			}
			unreachable.Store(false)
			tc.sleepUntil(2 * time.Minute)
			tc.expectMessages("hook firing a", "hook resolved a")
		})
	}
}

// A sender that cannot connect to the receiver hands over at once, because another node may be able
// to connect.
func TestUnreachableReceiverIsHandedOver(t *testing.T) {
	withCluster(t, 3, simpleConfig("1s", "35s", "4h"), func(tc *testCluster) {
		tc.nodes[0].respond = func(ctx context.Context, _ int, m *notify.Message) notify.Result {
			<-time.After(m.ConnectTimeout)
			return notify.Result{Err: errRefused, Retryable: true, Unsent: true}
		}
		tc.fire("a")
		tc.sleepUntil(10 * sec)
		tc.expect("5s hook firing a")
		tc.sleepUntil(5 * time.Minute)
		tc.expect()
	})
}

// If no node can connect within the first seconds, the connect timeout grows.
func TestSlowConnectionIsWaitedFor(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "35s", "4h"), func(tc *testCluster) {
		tc.respond = func(ctx context.Context, _ int, m *notify.Message) notify.Result {
			if m.ConnectTimeout > 7*sec {
				<-time.After(7 * sec)
				return notify.Result{}
			}
			<-time.After(m.ConnectTimeout)
			return notify.Result{Err: errRefused, Retryable: true, Unsent: true}
		}
		tc.fire("a")
		tc.sleepUntil(2 * time.Minute)
		if got := tc.notifications(); len(got) != 1 {
			t.Errorf("notified %v, want one notification", got)
		}
	})
}
