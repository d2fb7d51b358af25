//go:build !race

package cluster_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
)

// hashicorp/raft 1.7.3 has a data race when a follower's address changes: updateLastAppended reads
// the follower's ID without a lock at the end of a request, while startStopReplication writes the
// same ID again. A request is usually in flight when a node moves. The race is harmless but would
// fail these tests, so they run only without the race detector.

// moveFollower restarts a follower on another machine with the same data directory, and waits until
// the cluster has its new address.
func (h *harness) moveFollower(nodes []*node) {
	h.Helper()
	moved := except(nodes, leaderOf(nodes...))[0]
	id := moved.ID()
	moved.stop()
	if err := os.Rename(h.dir(moved.num), h.dir(7)); err != nil {
		h.Fatal(err)
	}
	restarted := h.start(7, withPeers(1, 2, 3))
	<-restarted.Ready()
	if restarted.ID() != id {
		h.Fatalf("ID after the move = %s, want %s", restarted.ID(), id)
	}
	observer := except(nodes, moved)[0]
	h.waitFor(5*time.Second, "the new address in the configuration", func() bool {
		for _, p := range observer.Peers.ListPeers() {
			if p.ID == id {
				return p.Raft == ip(7)+":9094" && p.Voter
			}
		}
		return false
	})
	restarted.putSilence("x")
	stopAll(append(except(nodes, moved), restarted)...)
}

func TestAddressChangeIsAMembershipUpdate(t *testing.T) {
	inBubble(t, func(h *harness) { h.moveFollower(h.startThreeNodes()) })
}

// A member has the cluster key, so it needs no token at its new address.
func TestAddressChangeNeedsNoToken(t *testing.T) {
	inBubble(t, func(h *harness) { h.moveFollower(h.startThreeNodes(withToken(offlineToken()))) })
}

// All three machines get new addresses, and their host names follow. The quorum returns without
// intervention.
func TestAddressChangeOfAllNodes(t *testing.T) {
	inBubble(t, func(h *harness) {
		byName := func(o *cluster.Options) { o.Peers = []string{"am1:9094", "am2:9094", "am3:9094"} }
		for i := 1; i <= 3; i++ {
			h.net.Name(fmt.Sprintf("am%d", i), ip(i))
		}
		nodes := h.startThreeNodes(byName)
		nodes[0].putSilence("kept")
		h.assertSameState(nodes...)
		stopAll(nodes...)
		for i := 1; i <= 3; i++ {
			if err := os.Rename(h.dir(i), h.dir(i+3)); err != nil {
				h.Fatal(err)
			}
			h.net.Name(fmt.Sprintf("am%d", i), ip(i+3))
		}
		for i := range nodes {
			nodes[i] = h.start(i+4, byName)
		}
		defer stopAll(nodes...)
		if !h.awaitHealthy(nodes) {
			return
		}
		for _, n := range nodes {
			n.putSilence("on " + n.Address())
		}
		h.waitFor(10*time.Second, "the new addresses in the configuration", func() bool {
			for _, p := range nodes[0].Peers.ListPeers() {
				if !strings.HasPrefix(p.Raft, "10.0.0.") || p.Raft < ip(4) {
					return false
				}
			}
			return true
		})
	})
}
