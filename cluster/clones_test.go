package cluster_test

import (
	"os"
	"strings"
	"testing"
	"time"
)

// startClones copies the data directory of machine 1 to two others, and starts all three as peers.
func (h *harness) startClones() []*node {
	for _, i := range []int{2, 3} {
		h.noError(os.CopyFS(h.dir(i), os.DirFS(h.dir(1))))
	}
	peers := withPeers(1, 2, 3)
	return []*node{h.start(1, peers), h.start(2, peers), h.start(3, peers)}
}

// repairClones follows the advice for clones, and expects one cluster that no longer reports them.
func (h *harness) repairClones(all []*node) {
	stopAll(all[1:]...)
	for _, i := range []int{2, 3} {
		h.wipe(i)
		all[i-1] = h.start(i, withPeers(1, 2, 3))
	}
	h.awaitOneCluster(time.Minute, all...)
	h.waitFor(time.Minute, "no clone is reported", func() bool { return len(all[0].Status().DuplicateNodes) == 0 })
}

func TestClonesOfALeaderAreReported(t *testing.T) {
	inBubble(t, func(h *harness) {
		original := h.start(1)
		h.waitFor(time.Minute, "the original is ready", original.isReady)
		original.stop()
		all := h.startClones()
		time.Sleep(90 * time.Second)
		for _, n := range all {
			if got := n.Status().DuplicateNodes; len(got) != 1 {
				h.Errorf("%s reports the duplicates %+v, want one", n.Address(), got)
			}
		}
		h.repairClones(all)
		stopAll(all...)
	})
}

func TestClonesOfAWaitingNodeAreReported(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.start(1, withPeers(1, 2, 3)).stop()
		all := h.startClones()
		time.Sleep(10 * time.Second)
		for _, n := range all {
			s := n.Status().Node
			if !strings.Contains(s.Waiting, "clones") || strings.Contains(s.Waiting, "no response") {
				h.Errorf("%s is waiting for %q, want it to name the clones", n.Address(), s.Waiting)
			}
			if !strings.Contains(s.Next, "empty its data directory") {
				h.Errorf("%s advises %q, want the repair of a clone", n.Address(), s.Next)
			}
		}
		h.repairClones(all)
		stopAll(all...)
	})
}
