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
func TestRefusedClaim(t *testing.T) {
	inBubble(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.seat.mu.Lock()
		n.seat.refuses = true
		n.seat.mu.Unlock()
		n.fire("a")
		r.until(60 * sec)
		r.wants("1.05s hook firing a")
		if n.Degraded() {
			t.Error("degraded")
		}
	}, isTooLarge)
}

// A rejected settlement counts as a response too.
func TestRefusedSettlement(t *testing.T) {
	inBubble(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		r.answer = func(context.Context, int, *notify.Message) notify.Result {
			n.seat.mu.Lock()
			defer n.seat.mu.Unlock()
			n.seat.refuses = true
			return notify.Result{}
		}
		n.fire("a")
		r.until(9 * sec)
		r.wants("1s hook firing a")
		if n.Degraded() {
			t.Error("degraded")
		}
	}, isTooLarge)
}

// A node that cannot get the cluster's configuration sends what no other node sends.
func TestStaleConfigurationFailsOpen(t *testing.T) {
	inBubble(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		r.ledger.setConfig(2)
		r.nodes[0].fire("a")
		r.until(20 * sec)
		r.wants()
		r.until(100 * sec)
		if len(r.tellings()) != 1 || r.tellings()[0].at > 35*sec {
			t.Errorf("notified %v", r.tellings())
		}
	})
}

// A joining node claims before the cluster's state lists it. The denial does not mean that the
// quorum is lost, so later messages still use claims.
func TestDeniedWhileJoining(t *testing.T) {
	inBubble(t, 2, simple("1s", "5m", "4h"), func(r *rig) {
		member, joining := r.nodes[0], r.nodes[1]
		r.ledger.name(joining.id, false)
		joining.fire("a job=x")
		r.until(2 * sec)
		if r.ledger.denied(model.DeniedNotMember) == 0 {
			t.Fatal("the joining node was not denied a claim")
		}
		member.fire("a job=x")
		r.until(4 * sec)
		r.wants("3s hook firing a")
		r.ledger.name(joining.id, true)
		r.until(60 * sec)
		if got := gauge(t, joining, "tocsin_degraded"); got != 0 {
			t.Errorf("tocsin_degraded is %v, although the quorum was always there", got)
		}
		joining.fire("b job=y", "c job=z")
		r.until(70 * sec)
		for _, told := range r.tellings() {
			if told.degraded {
				t.Errorf("%v was sent without a quorum", told)
			}
		}
	})
}

// A node that the cluster's state never lists sends what no other node sends.
func TestDeniedForGoodFailsOpen(t *testing.T) {
	inBubble(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		r.ledger.name(r.nodes[0].id, false)
		r.nodes[0].fire("a")
		r.until(30 * sec)
		r.wants()
		r.until(100 * sec)
		if len(r.tellings()) != 1 || r.tellings()[0].at > 35*sec {
			t.Errorf("notified %v", r.tellings())
		}
	})
}

// A late grant is released even if its delivery has nothing due.
func TestStrayOfAQuietDelivery(t *testing.T) {
	inBubble(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.seat.mu.Lock()
		n.seat.late = 4 * sec
		n.seat.mu.Unlock()
		n.fire("a")
		r.until(6 * sec)
		r.wants("4s hook firing a")
		if e := onlyEntry(t, r); e.Claim != nil {
			t.Errorf("the claim is still there: %+v", e.Claim)
		}
	})
}

// Stop returns an error if it has to abort sends.
func TestStopThatCutsOff(t *testing.T) {
	inBubble(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		n := r.nodes[0]
		r.answer = sleeps(time.Minute)
		n.fire("a")
		r.until(2 * sec)
		ctx, cancel := context.WithTimeout(context.Background(), sec)
		defer cancel()
		if err := n.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("stop: %v", err)
		}
	})
}
