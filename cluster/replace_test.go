package cluster_test

import (
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/fsm/model"
)

func withName(name string) option { return func(o *cluster.Options) { o.Name = name } }

// voters returns the names of the voters as n sees them.
func (n *node) voters() (out []string) {
	for _, p := range n.Peers.ListPeers() {
		if p.Voter {
			out = append(out, p.Name)
		}
	}
	return out
}

// A machine that returns with an empty data directory at another address replaces its former node,
// even before that node has been noticed as dead.
func TestKilledNodeIsReplaced(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withPeers(4))
		nodes[0].kill()
		restarted := h.start(4, withPeers(2, 3, 4), withName(nodes[0].Name()))
		h.waitFor(5*time.Second, "the node follows", func() bool { return restarted.Status().Node.State == model.StateFollower })
		// A machine that only reboots must not be replaced.
		time.Sleep(50 * time.Second)
		if isVoter(restarted, restarted.ID()) {
			t.Error("the old member was replaced at once")
		}
		h.waitFor(30*time.Second, "the node is a voter", func() bool { return isVoter(restarted, restarted.ID()) })
		if got := restarted.voters(); len(got) != 3 {
			t.Errorf("voters: %v, want three", got)
		}
		h.waitFor(time.Minute, "no node lists the old member", func() bool {
			return len(nodes[1].Peers.ListPeers()) == 3 && len(nodes[2].Peers.ListPeers()) == 3 && len(restarted.Peers.ListPeers()) == 3
		})
		stopAll(nodes[1], nodes[2], restarted)
	})
}

// A new node does not replace a live node of the same name, nor a partitioned node of another name.
func TestLiveNodesAreNotReplaced(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withPeers(4))
		leader := leaderOf(nodes...)
		rest := except(nodes, leader)
		h.partition(rest[0], nodes)
		fourth := h.start(4, withPeers(1, 2, 3), withName(rest[1].Name()))
		h.waitFor(20*time.Second, "the node is a voter", func() bool { return isVoter(leader, fourth.ID()) })
		time.Sleep(time.Minute)
		if got := leader.voters(); len(got) != 4 {
			t.Errorf("voters: %v, want four", got)
		}
		h.net.Heal()
		h.waitFor(20*time.Second, "the node is back", func() bool { return rest[0].Peers.Quorum().Held })
		stopAll(append(nodes, fourth)...)
	})
}
