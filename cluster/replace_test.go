package cluster_test

import (
	"slices"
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

// peersName is a DNS name that lists several nodes.
const peersName = "peers"

// startListed starts nodes that find each other through peersName, and waits until they are one cluster.
func (h *harness) startListed(machines ...int) (nodes []*node) {
	h.list(machines...)
	for _, i := range machines {
		nodes = append(nodes, h.start(i, withPeerName(peersName)))
	}
	h.awaitOneCluster(time.Minute, nodes...)
	return nodes
}

func (h *harness) list(machines ...int) {
	var ips []string
	for _, i := range machines {
		ips = append(ips, ip(i))
	}
	h.net.Name(peersName, ips...)
}

func withPeerName(name string) option {
	return func(o *cluster.Options) { o.Peers = append(o.Peers, name+":9094") }
}

// A node with a new name replaces a dead member whose address has left the peers' DNS name, whichever of
// the two comes first.
func TestDelistedNodeIsReplaced(t *testing.T) {
	t.Run("the old node stops first", func(t *testing.T) {
		inBubble(t, func(h *harness) {
			nodes := h.startListed(1, 2, 3)
			nodes[0].kill()
			h.list(2, 3, 4)
			nodes[0] = h.start(4, withPeerName(peersName))
			h.waitFor(90*time.Second, "the node is a voter", func() bool { return isVoter(nodes[0], nodes[0].ID()) })
			if got := nodes[0].voters(); len(got) != 3 {
				t.Errorf("voters: %v, want three", got)
			}
			stopAll(nodes...)
		})
	})
	t.Run("the name lags", func(t *testing.T) {
		inBubble(t, func(h *harness) {
			nodes := h.startListed(1, 2, 3)
			nodes[0].kill()
			h.list(1, 2, 3, 4)
			nodes[0] = h.start(4, withPeerName(peersName))
			time.Sleep(90 * time.Second)
			if got := nodes[1].voters(); len(got) != 3 {
				t.Errorf("voters while the dead node is listed: %v, want three", got)
			}
			h.list(2, 3, 4)
			h.awaitOneCluster(10*time.Second, nodes...)
			stopAll(nodes...)
		})
	})
	t.Run("the new node starts first", func(t *testing.T) {
		inBubble(t, func(h *harness) {
			nodes := h.startListed(1, 2, 3)
			h.list(1, 2, 3, 4)
			nodes = append(nodes, h.start(4, withPeerName(peersName)))
			h.awaitOneCluster(time.Minute, nodes...)
			nodes[0].kill()
			h.list(2, 3, 4)
			h.awaitOneCluster(90*time.Second, nodes[1:]...)
			stopAll(nodes[1:]...)
		})
	})
}

// A new node gets no vote beside a dead voter while the leader's lookups prove nothing.
func TestReplacementOutlastsBadLookups(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startListed(1, 2, 3)
		nodes[0].kill()
		h.list(2, 3, 4)
		nodes[0] = h.start(4, withPeerName(peersName))
		h.waitFor(30*time.Second, "the node is a member", nodes[0].Raft.IsMember)
		for _, listed := range [][]int{nil, {1, 2, 3}, {2, 3}, {2, 4}} {
			h.list(listed...)
			time.Sleep(15 * time.Second)
			if got := nodes[1].voters(); len(got) != 3 {
				t.Errorf("voters while the name lists %v: %v, want three", listed, got)
			}
		}
		h.list(2, 3, 4)
		h.awaitOneCluster(30*time.Second, nodes...)
		stopAll(nodes...)
	})
}

// Each node has a DNS name of its own, and a machine with a new host name takes over that of a dead node.
// The leader's cache still has the old address, or the failure from the time between the two.
func TestReplacementUnderOwnName(t *testing.T) {
	for name, cached := range map[string][]string{"old address": {ip(1)}, "no address": nil} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				var peers []option
				for i, name := range []string{"a", "b", "c"} {
					h.net.Name(name, ip(i+1))
					peers = append(peers, withPeerName(name))
				}
				nodes := []*node{h.start(1, peers...), h.start(2, peers...), h.start(3, peers...)}
				h.awaitOneCluster(time.Minute, nodes...)
				nodes[0].kill()
				h.waitFor(10*time.Second, "a survivor leads", func() bool { return leaderOf(nodes[1:]...) != nil })
				h.net.Name("a", cached...)
				time.Sleep(time.Minute)

				h.net.LagDNS(ip(slices.Index(nodes, leaderOf(nodes[1:]...))+1), 30*time.Second)
				h.net.Name("a", ip(4))
				nodes[0] = h.start(4, peers...)
				h.waitFor(90*time.Second, "the node is a voter", func() bool { return isVoter(nodes[0], nodes[0].ID()) })
				if got := nodes[0].voters(); len(got) != 3 {
					t.Errorf("voters: %v, want three", got)
				}
				stopAll(nodes...)
			})
		})
	}
}

// Two of five machines reboot slowly, and the name omits them meanwhile.
func TestNewNodeReplacesOnlyOneVoter(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startListed(1, 2, 3, 4, 5)
		nodes[0].kill()
		nodes[1].kill()
		h.list(3, 4, 5, 6)
		newcomer := h.start(6, withPeerName(peersName))
		h.waitFor(90*time.Second, "the node is a voter", func() bool { return isVoter(newcomer, newcomer.ID()) })
		time.Sleep(3 * time.Minute)
		if got := newcomer.voters(); len(got) != 5 {
			t.Errorf("voters: %v, want five", got)
		}
		stopAll(append(nodes[2:], newcomer)...)
	})
}

// A member that is down stays a member, unless there is evidence that another node has taken its place.
func TestDeadMemberStaysWithoutEvidence(t *testing.T) {
	for name, test := range map[string]struct {
		// change alters DNS after node 3 has died and, if joins is set, node 4 has been listed.
		change func(h *harness)
		joins  bool
	}{
		"no new node":            {change: func(h *harness) { h.list(1, 2) }},
		"it is still listed":     {joins: true, change: func(h *harness) { h.list(1, 2, 3, 4) }},
		"the lookup fails":       {joins: true, change: func(h *harness) { h.list() }},
		"a live node is missing": {joins: true, change: func(h *harness) { h.list(1, 4) }},
		"another lookup fails": {joins: true, change: func(h *harness) {
			h.list(1, 2, 4)
			h.net.Name("other")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				h.net.Name("other", ip(1))
				h.list(1, 2, 3)
				var nodes []*node
				for i := 1; i <= 3; i++ {
					nodes = append(nodes, h.start(i, withPeerName(peersName), withPeerName("other")))
				}
				h.awaitOneCluster(time.Minute, nodes...)
				dead := nodes[2]
				dead.kill()
				nodes = nodes[:2]
				if test.joins {
					h.list(1, 2, 4)
					nodes = append(nodes, h.start(4, withPeerName(peersName)))
					h.waitFor(30*time.Second, "the node is a member", nodes[2].Raft.IsMember)
				}
				test.change(h)
				time.Sleep(3 * time.Minute)
				if !isVoter(nodes[0], dead.ID()) || len(nodes[0].voters()) != len(nodes)+1 {
					t.Errorf("voters: %v, want all nodes and the dead one", nodes[0].voters())
				}
				stopAll(nodes...)
			})
		})
	}
}

// A member that the peers' name has never listed has not left it.
func TestUnlistedMemberIsNotReplaced(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.list(1, 2)
		nodes := []*node{
			h.start(1, withPeerName(peersName), withPeers(3)), h.start(2, withPeerName(peersName), withPeers(3)), h.start(3, withPeers(1, 2, 3)),
		}
		h.awaitOneCluster(time.Minute, nodes...)
		dead := nodes[2]
		dead.kill()
		h.list(1, 2, 4)
		nodes[2] = h.start(4, withPeerName(peersName))
		time.Sleep(3 * time.Minute)
		if got := nodes[0].voters(); len(got) != 4 {
			t.Errorf("voters: %v, want four", got)
		}
		stopAll(nodes...)
	})
}

func TestTwoNodesWithoutVolumesAreReplacedInTurn(t *testing.T) {
	inBubble(t, func(h *harness) {
		start := func(i int) *node { return h.start(i, withPeers(1, 2), withSecrets("a")) }
		nodes := []*node{start(1), start(2)}
		h.awaitOneCluster(time.Minute, nodes...)
		nodes[0].putSilence("kept")
		for _, i := range []int{1, 0, 0, 1} { // both a follower and a leader stop
			nodes[i].stop()
			h.wipe(i + 1)
			nodes[i] = start(i + 1)
			h.awaitOneCluster(20*time.Second, nodes...)
			if !nodes[i].hasSilence("kept") {
				h.Fatalf("the replacement of node %d lacks the silence", i+1)
			}
		}
		stopAll(nodes...)
	})
}

// The node that has given up its vote must not form a second quorum if it returns alone.
func TestDemotedNodeHasNoQuorumAlone(t *testing.T) {
	inBubble(t, func(h *harness) {
		start := func(i int) *node { return h.start(i, withPeers(1, 2)) }
		a, b := start(1), start(2)
		h.awaitOneCluster(time.Minute, a, b)
		a.stop()
		b.putSilence("meanwhile")
		b.stop()
		a = start(1)
		time.Sleep(2 * time.Minute)
		if a.Raft.HasQuorum() {
			h.Error("the demoted node has a quorum alone")
		}
		b = start(2)
		h.awaitOneCluster(time.Minute, a, b)
		if !a.hasSilence("meanwhile") {
			h.Error("the returning node lacks the silence")
		}
		stopAll(a, b)
	})
}
