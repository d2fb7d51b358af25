package dispatcher_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

func isTooLarge(o *dispatcher.Options) {
	o.IsPermanent = func(err error) bool { return errors.Is(err, errTooLarge) }
}

// A permanently rejected claim is not retried forever. The message is sent without a claim, and the
// node does not become degraded.
func TestRejectedClaim(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.ledger.mu.Lock()
		n.ledger.rejects = true
		n.ledger.mu.Unlock()
		n.fire("a")
		r.until(60 * sec)
		r.expect("1.05s hook firing a")
		if n.Degraded() {
			t.Error("degraded")
		}
	}, isTooLarge)
}

// A rejected settlement counts as a response too.
func TestRejectedSettlement(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		r.respond = func(context.Context, int, *notify.Message) notify.Result {
			n.ledger.mu.Lock()
			defer n.ledger.mu.Unlock()
			n.ledger.rejects = true
			return notify.Result{}
		}
		n.fire("a")
		r.until(9 * sec)
		r.expect("1s hook firing a")
		if n.Degraded() {
			t.Error("degraded")
		}
	}, isTooLarge)
}

// A node that cannot get the cluster's configuration sends what no other node sends.
func TestStaleConfigurationFailsOpen(t *testing.T) {
	withRig(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		r.ledger.setConfig(2)
		r.nodes[0].fire("a")
		r.until(20 * sec)
		r.expect()
		r.until(100 * sec)
		if len(r.notifications()) != 1 || r.notifications()[0].at > 35*sec {
			t.Errorf("notified %v", r.notifications())
		}
	})
}

// A joining node claims before the cluster's state lists it. The denial does not mean that the
// quorum is lost, so later messages still use claims.
func TestDeniedWhileJoining(t *testing.T) {
	withRig(t, 2, simple("1s", "5m", "4h"), func(r *rig) {
		member, joining := r.nodes[0], r.nodes[1]
		r.ledger.setMember(joining.id, false)
		joining.fire("a job=x")
		r.until(2 * sec)
		if r.ledger.denied(model.DeniedNotMember) == 0 {
			t.Fatal("the joining node was not denied a claim")
		}
		member.fire("a job=x")
		r.until(4 * sec)
		r.expect("3s hook firing a")
		r.ledger.setMember(joining.id, true)
		r.until(60 * sec)
		if got := gauge(t, joining, "tocsin_degraded"); got != 0 {
			t.Errorf("tocsin_degraded is %v, although the quorum was always there", got)
		}
		joining.fire("b job=y", "c job=z")
		r.until(70 * sec)
		for _, notified := range r.notifications() {
			if notified.degraded {
				t.Errorf("%v was sent without a quorum", notified)
			}
		}
	})
}

// A node that the cluster's state never lists sends what no other node sends.
func TestPermanentDenialFailsOpen(t *testing.T) {
	withRig(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		r.ledger.setMember(r.nodes[0].id, false)
		r.nodes[0].fire("a")
		r.until(30 * sec)
		r.expect()
		r.until(100 * sec)
		if len(r.notifications()) != 1 || r.notifications()[0].at > 35*sec {
			t.Errorf("notified %v", r.notifications())
		}
	})
}

// A late grant is released even if its delivery has nothing due.
func TestLateGrantOfAnIdleDeliveryIsReleased(t *testing.T) {
	withRig(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.ledger.mu.Lock()
		n.ledger.lateGrant = 4 * sec
		n.ledger.mu.Unlock()
		n.fire("a")
		r.until(6 * sec)
		r.expect("4s hook firing a")
		if e := onlyEntry(t, r); e.Claim != nil {
			t.Errorf("the claim is still there: %+v", e.Claim)
		}
	})
}

// Stop returns an error if it has to abort sends.
func TestStopReportsAbortedSends(t *testing.T) {
	withRig(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		n := r.nodes[0]
		r.respond = sleeps(time.Minute)
		n.fire("a")
		r.until(2 * sec)
		ctx, cancel := context.WithTimeout(context.Background(), sec)
		defer cancel()
		if err := n.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("stop: %v", err)
		}
	})
}
