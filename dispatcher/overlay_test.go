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
	withCluster(t, 2, simpleConfig("1s", "60s", "4h"), func(tc *testCluster) {
		partition(5, tc.nodes...)
		tc.nodes[0].overlays.hangs = true
		tc.fire("a")
		tc.sleepUntil(100 * sec)
		tc.expect("18.5s hook firing a")
	})
}

// An overlay lists the messages sent without a quorum, up to a limit, so that they reach the
// history of the other nodes.
func TestOverlayListsAllMessages(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.loseQuorum()
		for i := range 12 {
			n.fire(fmt.Sprint("a", i))
			tc.sleepUntil(time.Duration(30+20*i) * sec)
		}
		notified := tc.notifications()
		if len(notified) != 12 {
			t.Fatalf("notified %v, want 12 notifications", notified)
		}
		o := n.overlays.Overlays(model.DeliveryKey{Group: "{}:{}", Receiver: "hook", Integration: "webhook/0"})[0]
		if len(o.Earlier) != model.MaxEarlier || o.Delivery.ID != notified[11].id {
			t.Fatalf("the overlay lists %d messages before %s, want MaxEarlier before the last notification", len(o.Earlier), o.Delivery.ID)
		}
		for i, e := range o.Earlier {
			if d := e.Delivery; d.ID != notified[11-model.MaxEarlier+i].id || d.Outcome != model.OutcomeSent || !d.Degraded || d.At == 0 {
				t.Errorf("message %d is %+v, want the matching notification, sent and degraded", i, d)
			}
		}
	})
}

// For an isolated node, another node's claim that was live at the quorum loss never ends. That must
// not make the node repeat its own later messages.
func TestClaimThatNeverEndsIsDoubtedOnce(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		tc.gossip.partitioned = func(a, b model.NodeID) bool { return true }
		holder, isolated := tc.nodes[0], tc.nodes[1]
		holder.respond = succeedsAfter(5 * sec)
		tc.fire("a")
		tc.sleepUntil(2 * sec)
		isolated.loseQuorum() // the node knows of the claim, but never learns of its end
		tc.sleepUntil(7 * sec)
		tc.expect("6s hook firing a")
		isolated.resolve("a")
		isolated.fire("b")
		tc.sleepUntil(5 * time.Minute)
		tc.expect("34.5s hook firing a,b", "56s hook firing b resolved a")
	})
}

// The overlay that is restored after an unsent message carries this process's boot count, even if
// the previous process wrote it. Otherwise the doubt would remain, and never be merged into the
// ledger.
func TestUnsentAfterARestart(t *testing.T) {
	conf := simpleConfig("1s", "10s", "4h")
	withCluster(t, 1, conf, func(tc *testCluster) {
		oldNode := tc.nodes[0]
		oldNode.loseQuorum()
		oldNode.fire("a")
		tc.sleepUntil(20 * sec)
		tc.expect("3s hook firing a")
		oldNode.stop()
		n := tc.addNode(0, 1)
		n.overlays.restart()
		var unreachable atomic.Bool
		unreachable.Store(true)
		n.respond = unsentWhile(&unreachable)
		n.loseQuorum()
		n.apply(1, conf)
		n.fire("a", "b")
		tc.sleepUntil(60 * sec)
		all := n.overlays.Overlays(model.DeliveryKey{Group: "{}:{}", Receiver: "hook", Integration: "webhook/0"})
		if len(tc.requestTimes()) < 2 || len(all) != 1 || all[0].Epoch != tc.starts || len(all[0].Must) != 1 || len(all[0].Maybe) != 0 {
			t.Errorf("after attempts at %v, overlays = %+v; want one with the current boot count and no alert in doubt", tc.requestTimes(), all)
		}
	})
}
