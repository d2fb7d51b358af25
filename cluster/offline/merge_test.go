package offline_test

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"

	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// Virtual time stands still in this test, so Run's timer never fires.
func TestOverlaysAreMergedWithoutTheTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, "a")
		defer n.run()()
		expectPending := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			if got := n.Pending(); got != want {
				t.Fatalf("%s: Pending() = %d, want %d", when, got, want)
			}
		}
		o := n.send(t, 1, 1)
		expectPending("without a quorum", 1)

		n.ledger.quorum.Store(true)
		n.QuorumChanged()
		expectPending("after the quorum has returned", 0)
		if e, ok := n.ledger.Machine.View().Entry(o.Key); !ok || !e.Must.Equal(o.Must) {
			t.Errorf("the ledger has %+v, want the alerts %v", e, o.Must)
		}

		n.send(t, 2, 3)
		expectPending("after a send that ends with a quorum", 0)
	})
}

// A peer has sent "resolved", and this node "firing" after it. Merging the peer's overlay later, or as it is, would put
// the alerts in doubt.
func TestIncludedOverlayIsMergedWithoutDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, "a")
		defer n.run()()
		own := n.send(t, 1, 1)
		peers := model.Overlay{Key: own.Key, Origin: "b", Epoch: 1, Seq: 1, Resolved: own.Must}
		n.Receive(wire.Encode(&peers))
		own.Seq++
		own.Includes = []model.OverlayMark{peers.Mark()}
		n.Announce(own)

		n.ledger.quorum.Store(true)
		n.QuorumChanged()
		synctest.Wait()
		e, ok := n.ledger.Machine.View().Entry(own.Key)
		if !ok || !e.Must.Equal(own.Must) || !peers.IsCoveredBy(e.Merged) {
			t.Errorf("the ledger has %+v, want both overlays, and the alerts %v for certain", e, own.Must)
		}
	})
}

// BenchmarkSendsWithoutQuorum keeps and announces the overlays of a flood while Run is running. Its cost
// should grow in step with the overlays.
//
// It uses one thread, so that Run handles each wake-up and its work is measured. With a second thread,
// these instant sends would outrun it, and most of their wake-ups would be combined.
func BenchmarkSendsWithoutQuorum(b *testing.B) {
	for _, overlays := range []int{1250, 5000} {
		b.Run(fmt.Sprintf("overlays=%d", overlays), func(b *testing.B) {
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
			for b.Loop() {
				b.StopTimer()
				n := newNode(b, "a")
				stop := n.run()
				b.StartTimer()
				for group := range overlays {
					n.send(b, group, uint64(2*group+1))
					runtime.Gosched() // a real send waits for the disk and the receiver, which lets Run proceed
				}
				stop()
				if got := n.Pending(); got != overlays {
					b.Fatalf("Pending() = %d, want %d", got, overlays)
				}
			}
		})
	}
}
