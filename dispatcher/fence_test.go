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
	n.connect = func() {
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
	withRig(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
		r.nodes[0].suspend(40 * sec)
		r.fire("a")
		r.until(20 * sec)
		r.expect("11s hook firing a")
		r.nodes[1].resolve("a")
		r.until(35 * sec)
		r.expect("21.5s hook resolved a")
		r.nodes[0].resolve("a")
		r.until(100 * sec)
		r.expect()
		if got := gauge(t, r.nodes[0], "tocsin_notifications_kept_back_total"); got != 1 {
			t.Errorf("%v messages were held back", got)
		}
	})
}

// I17: an old view does not notify a resolved alert as firing if the last message is in doubt. Only
// the resolved notification is sent.
func TestOldViewInDoubtIsNotSent(t *testing.T) {
	withRig(t, 1, simple("1s", "20s", "4h"), func(r *rig) {
		r.respond = failsBefore(r, 12*sec)
		r.fire("a")
		r.until(5 * sec)
		r.resolve("a")
		r.until(30 * sec)
		r.expect("21s hook resolved a")
		r.until(30 * time.Minute)
		r.expect()
	})
}

// I17: after a node is back in sync, its old view does not notify an alert as firing that its peers
// have already notified as resolved.
func TestOldViewIsNotSent(t *testing.T) {
	withRig(t, 2, simple("1s", "10m", "4h"), func(r *rig) {
		// The other node ticks again while this node is suspended.
		r.nodes[1].apply(1, simple("1s", "10s", "4h"))
		r.nodes[0].suspend(40 * sec)
		r.fire("a")
		r.until(20 * sec)
		r.nodes[1].resolve("a")
		r.until(35 * sec)
		r.expect("11s hook firing a", "21.5s hook resolved a")
		// It receives the resolved alert as soon as it resumes, before its next tick.
		r.nodes[0].resolve("a")
		r.until(30 * time.Minute)
		r.expect()
	})
}

// I17: an old view does not end a group because it lacks a newer alert that peers have notified.
func TestOldViewDoesNotEndTheGroup(t *testing.T) {
	withRig(t, 2, simple("1s", "60s", "4h"), func(r *rig) {
		n := r.nodes[0]
		deaf := func(is bool) {
			n.ledger.mu.Lock()
			defer n.ledger.mu.Unlock()
			n.ledger.unresponsive = is
		}
		r.nodes[1].apply(1, simple("1s", "10s", "4h"))
		r.fire("a")
		r.until(55 * sec)
		r.resolve("a")
		r.nodes[1].fire("b")
		// Its view at 61s lacks b, and it cannot send before the other node does.
		deaf(true)
		r.until(64 * sec)
		n.fire("b")
		deaf(false)
		r.expect("1s hook firing a", "1m1.5s hook firing b resolved a")
		r.until(30 * time.Minute)
		r.expect()
	})
}

// I17: an old view does not end a group in which something else is in doubt. b fires between the
// ticks of the two nodes. Either the response to its notification is lost, or the sender notified a
// before it knew of its end.
func TestOldViewDoesNotEndAGroupInDoubt(t *testing.T) {
	later := func(r *rig) (*node, *node) {
		second, first := r.nodes[0], r.nodes[1]
		for rank, n := range []*node{first, second} {
			n.ledger.mu.Lock()
			n.ledger.rank = rank
			n.ledger.mu.Unlock()
		}
		second.fire("a")
		r.until(300 * ms)
		first.fire("a")
		return first, second
	}
	t.Run("the answer is lost", func(t *testing.T) {
		withRig(t, 2, simple("1s", "60s", "4h"), func(r *rig) {
			r.nodes[1].respond = func(context.Context, int, *notify.Message) notify.Result {
				if at := time.Since(r.zero); at > 55*sec && at < 70*sec {
					return notify.Result{Err: errRefused, Retryable: true}
				}
				return notify.Result{}
			}
			later(r)
			r.until(55 * sec)
			r.expect("1.3s hook firing a")
			r.resolve("a")
			r.until(61*sec + 100*ms)
			r.fire("b")
			r.until(10 * time.Minute)
			for _, m := range r.notifications() {
				if m.firing != "b" {
					t.Errorf("notified %v while b fires", m)
				}
			}
			if len(r.notifications()) == 0 {
				t.Error("nothing was notified")
			}
		})
	})
	t.Run("the end comes late", func(t *testing.T) {
		withRig(t, 2, simple("1s", "60s", "4h"), func(r *rig) {
			first, second := later(r)
			r.until(60*sec + 900*ms)
			second.resolve("a")
			r.until(61*sec + 100*ms)
			r.fire("b")
			r.until(61*sec + 400*ms)
			first.resolve("a")
			r.until(10 * time.Minute)
			for i, m := range r.notifications() {
				if i > 0 && m.firing == "" {
					t.Errorf("notified %v while b fires", m)
				}
			}
			if all := r.notifications(); len(all) < 2 || all[len(all)-1].resolved != "a" {
				t.Errorf("notified %v, want the end of a at last", all)
			}
		})
	})
}

// The fence also stops a sender that is suspended between two attempts.
func TestSuspendedBetweenAttempts(t *testing.T) {
	withRig(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.respond = func(context.Context, int, *notify.Message) notify.Result {
			// The node is suspended right after the first attempt fails. It can notice that only by
			// the wall clock.
			n.shift.Store(int64(time.Minute))
			return notify.Result{Err: errRefused, Retryable: true}
		}
		r.nodes[1].ledger.mu.Lock()
		r.nodes[1].ledger.rank = 1
		r.nodes[1].ledger.mu.Unlock()
		r.fire("a")
		r.until(5 * sec)
		if got := len(r.requestTimes()); got != 2 {
			t.Errorf("%d requests, want once by either node", got)
		}
		if got := r.notifications(); len(got) != 1 || got[0].node != "n1" {
			t.Errorf("notified %v", got)
		}
	})
}

// A node that is suspended without a quorum also decides again.
func TestSuspendedIsolatedSender(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.loseQuorum()
		n.connect = func() {
			if n.shift.CompareAndSwap(0, int64(time.Minute)) {
				n.resolve("b")
			}
		}
		n.fire("a", "b")
		r.until(30 * sec)
		if got := r.notifications(); len(got) == 0 || got[0].firing != "a,b" || gauge(t, n, "tocsin_notifications_kept_back_total") != 1 {
			t.Errorf("notified %v", got)
		}
	})
}

// A node without a quorum does not write its request if its peers have sent meanwhile, whether it
// learns that from the ledger or from gossip.
func TestIsolatedSenderIsOvertaken(t *testing.T) {
	withRig(t, 2, simple("1s", "1m", "4h"), func(r *rig) {
		partition(3, r.nodes[0])
		r.nodes[1].ledger.mu.Lock()
		r.nodes[1].ledger.rank = 0
		r.nodes[1].ledger.mu.Unlock()
		first := true
		r.nodes[0].connect = func() {
			if first {
				first = false
				time.Sleep(2 * sec)
				r.nodes[0].regainQuorum()
			}
		}
		r.fire("a")
		r.until(3 * time.Minute)
		r.expect("1s hook firing a")
	})
	withRig(t, 2, simple("1s", "1m", "4h"), func(r *rig) {
		partition(5, r.nodes...)
		first := true
		r.nodes[0].connect = func() {
			if first {
				first = false
				time.Sleep(20 * sec) // until it is the next node's turn
			}
		}
		r.fire("a")
		r.until(3 * time.Minute)
		r.expect("32.5s hook firing a")
	})
}

// A node without a quorum does not write its request if it learns meanwhile that its peers have
// one.
func TestIsolatedSenderLearnsOfAQuorum(t *testing.T) {
	withRig(t, 1, simple("1s", "10m", "4h"), func(r *rig) {
		n := r.nodes[0]
		partition(3, n)
		n.connect = func() {
			n.ledger.mu.Lock()
			defer n.ledger.mu.Unlock()
			n.ledger.elsewhere = true
		}
		n.fire("a")
		r.until(2 * time.Minute)
		r.expect()
		if got := gauge(t, n, "tocsin_notifications_kept_back_total"); got != 1 {
			t.Errorf("%v messages were held back", got)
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
	withRig(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
		cut := r.nodes[0]
		r.nodes[1].ledger.mu.Lock()
		r.nodes[1].ledger.rank = 0
		r.nodes[1].ledger.mu.Unlock()
		var unreachable atomic.Bool
		cut.respond = unsentWhile(&unreachable)
		r.fire("a")
		r.until(5 * sec)
		unreachable.Store(true)
		partition(3, cut)
		r.fire("b")
		r.until(60 * sec)
		if len(r.requestTimes()) < 3 {
			t.Fatal("the partitioned node did not try to send")
		}
		unreachable.Store(false)
		cut.regainQuorum()
		r.until(5 * time.Minute)
		r.expect("1s hook firing a", "11s hook firing a,b")
		if e := onlyEntry(t, r); len(e.Maybe) != 0 {
			t.Errorf("in doubt are %v", e.Maybe)
		}
	})
}

// An alert that could not be sent at all, and resolves before any node notified it, gets a resolved
// notification during or after the partition.
func TestUnsentAlertGetsResolvedNotification(t *testing.T) {
	for _, healed := range []bool{false, true} {
		withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
			n := r.nodes[0]
			var unreachable atomic.Bool
			unreachable.Store(true)
			n.respond = unsentWhile(&unreachable)
			n.loseQuorum()
			n.fire("a")
			r.until(15 * sec)
			n.resolve("a")
			r.until(25 * sec)
			r.expect()
			if healed {
				n.regainQuorum()
			}
			unreachable.Store(false)
			r.until(2 * time.Minute)
			if got := r.notifications(); len(got) != 1 || got[0].resolved != "a" {
				t.Errorf("healed %v: notified %v", healed, got)
			}
		})
	}
}

// A sender that cannot connect to the receiver hands over at once, because another node may be able
// to.
func TestUnreachableReceiverIsHandedOver(t *testing.T) {
	withRig(t, 3, simple("1s", "35s", "4h"), func(r *rig) {
		r.nodes[0].respond = func(ctx context.Context, _ int, m *notify.Message) notify.Result {
			<-time.After(m.ConnectTimeout)
			return notify.Result{Err: errRefused, Retryable: true, Unsent: true}
		}
		r.fire("a")
		r.until(10 * sec)
		r.expect("5s hook firing a")
		r.until(5 * time.Minute)
		r.expect()
	})
}

// If no node can connect within the first seconds, the connect timeout grows.
func TestSlowConnectionIsWaitedFor(t *testing.T) {
	withRig(t, 1, simple("1s", "35s", "4h"), func(r *rig) {
		r.respond = func(ctx context.Context, _ int, m *notify.Message) notify.Result {
			if m.ConnectTimeout > 7*sec {
				<-time.After(7 * sec)
				return notify.Result{}
			}
			<-time.After(m.ConnectTimeout)
			return notify.Result{Err: errRefused, Retryable: true, Unsent: true}
		}
		r.fire("a")
		r.until(2 * time.Minute)
		if got := r.notifications(); len(got) != 1 {
			t.Errorf("notified %v", got)
		}
	})
}
