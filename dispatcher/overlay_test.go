package dispatcher_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/fsm/model"
)

// I10, I15: a hung disk does not delay the announcement of an overlay. Otherwise the next node in
// turn would send the same message.
func TestHungDiskDoesNotBlockAnnouncements(t *testing.T) {
	withRig(t, 2, simple("1s", "60s", "4h"), func(r *rig) {
		partition(5, r.nodes...)
		r.nodes[0].overlays.hangs = true
		r.fire("a")
		r.until(100 * sec)
		r.expect("18.5s hook firing a")
	})
}

// An overlay lists the messages sent without a quorum, up to a limit, so that they reach the
// history of the other nodes.
func TestOverlayListsAllMessages(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.loseQuorum()
		for i := range 12 {
			n.fire(fmt.Sprint("a", i))
			r.until(time.Duration(30+20*i) * sec)
		}
		notified := r.notifications()
		if len(notified) != 12 {
			t.Fatalf("notified %v", notified)
		}
		o := n.overlays.Overlays(model.DeliveryKey{Group: "{}:{}", Receiver: "hook", Integration: "webhook/0"})[0]
		if len(o.Earlier) != model.MaxEarlier || o.Delivery.ID != notified[11].id {
			t.Fatalf("the overlay lists %d before %s", len(o.Earlier), o.Delivery.ID)
		}
		for i, e := range o.Earlier {
			if d := e.Delivery; d.ID != notified[11-model.MaxEarlier+i].id || d.Outcome != model.OutcomeSent || !d.Degraded || d.At == 0 {
				t.Errorf("message %d is %+v", i, d)
			}
		}
	})
}

// For an isolated node, another node's claim that was live at the quorum loss never ends. That must
// not make the node repeat its own later messages.
func TestClaimThatNeverEndsIsDoubtedOnce(t *testing.T) {
	withRig(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
		r.gossip.apart = func(a, b model.NodeID) bool { return true }
		under, alone := r.nodes[0], r.nodes[1]
		under.respond = sleeps(5 * sec)
		r.fire("a")
		r.until(2 * sec)
		alone.loseQuorum() // it knows of the claim, but never learns of its end
		r.until(7 * sec)
		r.expect("6s hook firing a")
		alone.resolve("a")
		alone.fire("b")
		r.until(5 * time.Minute)
		if got := r.notifications(); len(got) != 1 || got[0].firing != "b" || got[0].resolved != "a" {
			t.Errorf("notified %d times: %v", len(got), got[:min(len(got), 4)])
		}
	})
}

// The overlay that is restored after an unsent message carries this process's boot count, even if
// the previous process wrote it. Otherwise the doubt would remain, and never be merged into the
// ledger.
func TestUnsentAfterARestart(t *testing.T) {
	conf := simple("1s", "10s", "4h")
	withRig(t, 1, conf, func(r *rig) {
		before := r.nodes[0]
		before.loseQuorum()
		before.fire("a")
		r.until(20 * sec)
		r.expect("3s hook firing a")
		before.stop()
		n := r.add(0, 1)
		n.overlays.restart()
		var unreachable atomic.Bool
		unreachable.Store(true)
		n.respond = unsentWhile(&unreachable)
		n.loseQuorum()
		n.apply(1, conf)
		n.fire("a", "b")
		r.until(60 * sec)
		all := n.overlays.Overlays(model.DeliveryKey{Group: "{}:{}", Receiver: "hook", Integration: "webhook/0"})
		if len(r.requestTimes()) < 2 || len(all) != 1 || all[0].Epoch != r.starts || len(all[0].Must) != 1 || len(all[0].Maybe) != 0 {
			t.Errorf("after attempts at %v there is %+v", r.requestTimes(), all)
		}
	})
}
