package cluster_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster"
	"tocsin/cluster/clustertest"
	"tocsin/fsm/model"
)

// block drops a protocol between all pairs of the given nodes.
func (h *harness) block(p clustertest.Protocol, nodes ...*node) {
	for i, a := range nodes {
		for _, b := range nodes[i+1:] {
			h.net.Block(ip(a.num), ip(b.num), p)
		}
	}
}

// unblock undoes block.
func (h *harness) unblock(p clustertest.Protocol, nodes ...*node) {
	for i, a := range nodes {
		for _, b := range nodes[i+1:] {
			h.net.Unblock(ip(a.num), ip(b.num), p)
		}
	}
}

// assertAllReachable watches three nodes for the duration d, and fails if any of them counts
// another as unreachable.
func (h *harness) assertAllReachable(d time.Duration, nodes ...*node) {
	h.Helper()
	for range d / (100 * time.Millisecond) {
		time.Sleep(100 * time.Millisecond)
		for _, n := range nodes {
			if q := n.Peers.Quorum(); q.Reachable != 3 {
				h.Fatalf("node %d: Quorum() = %+v, want three reachable voters", n.num, q)
			}
		}
	}
}

// A node that cannot join because it cannot reach the leader knows that the members have a quorum,
// for as long as their reports arrive.
func TestWaitingNodeLearnsOfTheQuorum(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withPeers(4))
		h.net.Split([]string{ip(4)}, []string{ip(leaderOf(nodes...).num)})
		d := h.start(4, withPeers(1, 2, 3))
		h.waitFor(10*time.Second, "the node learns of a quorum", func() bool { return d.Peers.Quorum().Elsewhere })
		time.Sleep(20 * time.Second)
		q := d.Peers.Quorum()
		if q.Held || q.Voters != 0 || !q.Elsewhere || time.Since(q.ElsewhereAt) > 5*time.Second {
			h.Errorf("Quorum() = %+v, want no voters here and a recent quorum elsewhere", q)
		}
		for _, n := range nodes {
			h.net.Split([]string{ip(4)}, []string{ip(n.num)})
		}
		h.waitFor(11*time.Second, "the report expires", func() bool { return !d.Peers.Quorum().Elsewhere })
		stopAll(append(nodes, d)...)
	})
}

// Probes notice a killed node at once, whereas gossip alone would take seconds.
func TestKilledNodeIsNoticedAtOnce(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		time.Sleep(5 * time.Second)
		dead := except(nodes, leaderOf(nodes...))[0]
		rest := except(nodes, dead)
		dead.crash()
		h.waitFor(1500*time.Millisecond, "the other nodes notice the crash", func() bool {
			for _, n := range rest {
				_, total := n.Peers.Rank(key("x"))
				if n.Peers.Quorum().Reachable != 2 || peerOf(n, dead.ID()).Alive || total != 2 {
					return false
				}
			}
			return true
		})
		restarted := h.start(dead.num, withPeers(1, 2, 3))
		h.waitFor(5*time.Second, "the other nodes see the restarted node", func() bool {
			return rest[0].Peers.Quorum().Reachable == 3 && rest[1].Peers.Quorum().Reachable == 3 && restarted.isReady()
		})
		stopAll(append(rest, restarted)...)
	})
}

// With a third of all packets lost, the nodes keep seeing each other and hold no election.
func TestPacketLossCausesNoFlapping(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		time.Sleep(5 * time.Second)
		term := nodes[0].Status().Node.Term
		for _, p := range [][2]int{{1, 2}, {1, 3}, {2, 3}} {
			h.net.Loss(ip(p[0]), ip(p[1]), 0.3)
		}
		flaps, lost := 0, 0
		for range 1200 {
			time.Sleep(100 * time.Millisecond)
			for _, n := range nodes {
				if q := n.Peers.Quorum(); q.Reachable != 3 {
					flaps++
				} else if !q.Held {
					lost++
				}
			}
		}
		if flaps > 0 {
			t.Errorf("in two minutes a node was unreachable in %d of 3600 samples", flaps)
		}
		t.Logf("without a leader %d of 3600 times, %d elections", lost, nodes[0].Status().Node.Term-term)
		h.net.Heal()
		time.Sleep(5 * time.Second)
		stopAll(nodes...)
	})
}

// A port that is silent for two seconds out of three loses many probes. If a node did not retry
// early after a lost probe, it would lose enough in a row to count its peer as dead.
func TestConsecutiveLostProbesCauseNoFlapping(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		time.Sleep(5 * time.Second)
		h.block(clustertest.UDP, nodes...)
		time.Sleep(20 * time.Second) // so that gossip counts all peers as dead
		for range 20 {
			h.block(clustertest.TCP, nodes...)
			h.assertAllReachable(2*time.Second, nodes...)
			h.unblock(clustertest.TCP, nodes...)
			h.assertAllReachable(time.Second, nodes...)
		}
		h.net.Heal()
		time.Sleep(5 * time.Second)
	})
}

// With UDP blocked, a cluster still forms. Its nodes see each other and each other's metadata, and
// notice a dead node. Without a quorum they still agree on ranks and exchange overlays.
func TestWithoutUDP(t *testing.T) {
	inBubble(t, func(h *harness) {
		for i := 1; i <= 4; i++ {
			for j := 1; j < i; j++ {
				h.net.Block(ip(i), ip(j), clustertest.UDP)
			}
		}
		nodes := h.startThreeNodes(withPeers(4))
		h.assertAllReachable(time.Minute, nodes...)
		h.checkRanks(nodes...)
		nodes[1].Peers.SetDraining(true)
		time.Sleep(3 * time.Second)
		h.checkRanks(nodes[0], nodes[2])
		nodes[1].stop()
		h.waitFor(3*time.Second, "the stopped node counts as dead", func() bool { return nodes[0].Peers.Quorum().Reachable == 2 })
		nodes[1] = h.start(2, withPeers(1, 2, 3))
		h.waitFor(10*time.Second, "the node is back", func() bool { return nodes[1].isReady() && nodes[0].Peers.Quorum().Reachable == 3 })
		nodes = append(nodes, h.start(4, withPeers(1, 2, 3)))
		h.waitFor(20*time.Second, "four voters", func() bool { return nodes[0].Peers.Quorum().Voters == 4 && nodes[3].isReady() })
		nodes[2].crash()
		nodes[3].crash()
		a, b := nodes[0], nodes[1]
		h.waitFor(5*time.Second, "the quorum is lost", func() bool { return !a.Peers.Quorum().Held && !b.Peers.Quorum().Held })
		time.Sleep(3 * time.Second)
		h.checkRanks(a, b)
		a.Offline.Announce(a.overlay(key("x"), 1, 7))
		h.waitFor(time.Second, "the other node receives the overlay", func() bool { return len(b.Offline.Overlays(key("x"))) == 1 })
		stopAll(a, b)
	})
}

// With TCP blocked, no node has a quorum, but all nodes see each other in gossip. They therefore
// know that there is no quorum elsewhere, and they agree on which node sends.
func TestWithoutTCP(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		time.Sleep(5 * time.Second)
		h.block(clustertest.TCP, nodes...)
		h.waitFor(5*time.Second, "all nodes know that there is no quorum anywhere", func() bool {
			for _, n := range nodes {
				if q := n.Peers.Quorum(); q.Held || mayHaveQuorumElsewhere(q) {
					return false
				}
			}
			return true
		})
		for range 300 {
			time.Sleep(100 * time.Millisecond)
			for _, n := range nodes {
				if q := n.Peers.Quorum(); q.Held || q.Reachable != 3 || mayHaveQuorumElsewhere(q) {
					t.Fatalf("node %d: Quorum() = %+v, want three reachable voters and no quorum anywhere", n.num, q)
				}
			}
		}
		h.checkRanks(nodes...)
		h.net.Heal()
		h.waitFor(20*time.Second, "a quorum again", func() bool {
			return nodes[0].Peers.Quorum().Held && nodes[1].Peers.Quorum().Held && nodes[2].Peers.Quorum().Held
		})
		stopAll(nodes...)
	})
}

// TCP is blocked for one node. It learns by gossip that the other nodes have a quorum, so it ranks
// behind them. They leave it out of their own ranking.
func TestWithoutTCPOnOneNode(t *testing.T) {
	inBubble(t, func(h *harness) {
		regs := make(map[string]*prometheus.Registry)
		nodes := h.startThreeNodes(func(o *cluster.Options) {
			reg := newRegistry()
			o.Registerer, regs[o.Name] = reg, reg
		})
		time.Sleep(5 * time.Second)
		lost := except(nodes, leaderOf(nodes...))[0]
		rest := except(nodes, lost)
		h.block(clustertest.TCP, lost, rest[0])
		h.block(clustertest.TCP, lost, rest[1])
		h.waitFor(5*time.Second, "the node loses the quorum", func() bool { return !lost.Peers.Quorum().Held })
		for range 300 {
			if q := lost.Peers.Quorum(); q.Held || !mayHaveQuorumElsewhere(q) {
				t.Fatalf("the node without TCP: Quorum() = %+v, want a quorum elsewhere only", q)
			}
			time.Sleep(100 * time.Millisecond)
		}
		for i := range 20 {
			if rank, total := lost.Peers.Rank(key(string(rune('a' + i)))); rank != 2 || total != 3 {
				t.Errorf("Rank() = %d of %d, want last of 3", rank, total)
			}
		}
		h.checkRanks(rest...)
		// Gossip sees three nodes, but the leader and its follower count only two toward the
		// quorum.
		for _, n := range rest {
			s := n.Status()
			if s.Cluster.Quorum.Reachable != 2 || !s.Cluster.Quorum.Held || n.Peers.Quorum().Reachable != 3 {
				t.Errorf("node %d: quorum in the status = %+v, want it held with two reachable voters (reachable by gossip: %d, want 3)", n.num, s.Cluster.Quorum, n.Peers.Quorum().Reachable)
			}
			if got := gather(h.T, regs[n.Name()])["tocsin_raft_voters_reachable"]; got != 2 {
				t.Errorf("node %d: tocsin_raft_voters_reachable = %v, want 2", n.num, got)
			}
			for _, p := range s.Peers {
				if p.Unanswering != (p.ID == lost.ID()) {
					t.Errorf("node %d reports %s as unanswering: %t, want true only for the node without TCP", n.num, p.ID, p.Unanswering)
				}
			}
		}
		h.net.Heal()
		h.waitFor(20*time.Second, "a quorum again", func() bool { return lost.Peers.Quorum().Held })
		h.waitFor(10*time.Second, "all nodes count three reachable voters again", func() bool {
			return rest[0].Status().Cluster.Quorum.Reachable == 3 && rest[1].Status().Cluster.Quorum.Reachable == 3 && lost.Status().Cluster.Quorum.Reachable == 3
		})
		stopAll(nodes...)
	})
}

// A follower that is partitioned repeatedly causes no election.
func TestFlappingFollowerCausesNoElection(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		time.Sleep(5 * time.Second)
		leader := leaderOf(nodes...)
		term := leader.Status().Node.Term
		flaps := except(nodes, leader)[0]
		rest := except(nodes, flaps)
		for i := range 40 {
			h.net.Split([]string{ip(flaps.num)}, []string{ip(rest[0].num), ip(rest[1].num)})
			time.Sleep(time.Duration(1+i%14) * time.Second)
			h.net.Heal()
			time.Sleep(time.Duration(1+i%3) * time.Second)
		}
		if s := leader.Status(); s.Node.State != model.StateLeader || s.Node.Term != term {
			t.Errorf("after 40 partitions of a follower, the leader is %s in term %d, want it still the leader in term %d", s.Node.State, s.Node.Term, term)
		}
		h.waitFor(5*time.Second, "the node follows again", func() bool { return flaps.Peers.Quorum().Held })
		stopAll(nodes...)
	})
}

// The link between the leader and one follower is broken in one direction. The third node, which
// reaches both, becomes the leader. From then on every node has a quorum.
func TestLeadershipMovesToABetterConnectedVoter(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		time.Sleep(5 * time.Second)
		leader := leaderOf(nodes...)
		unreachable := except(nodes, leader)[0]
		connected := except(nodes, leader)[1]
		term := leader.Status().Node.Term
		h.net.Cut(ip(leader.num), ip(unreachable.num))
		h.waitFor(14*time.Second, "the node that reaches both leads", func() bool {
			return leaderOf(nodes...) == connected && leader.Peers.Quorum().Held && connected.Peers.Quorum().Held && unreachable.Peers.Quorum().Held
		})
		for range 600 {
			time.Sleep(200 * time.Millisecond)
			for _, n := range nodes {
				if !n.Peers.Quorum().Held {
					t.Fatalf("node %d has no quorum any more", n.num)
				}
			}
		}
		if newTerm := connected.Status().Node.Term; newTerm > term+2 {
			t.Errorf("%d elections, want at most 2", newTerm-term)
		}
		unreachable.putSilence("through the middle")
		leader.putSilence("too")
		h.net.Heal()
		time.Sleep(5 * time.Second)
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}

// The status stops counting an unresponsive node before gossip notices it, and its last-seen time
// stays fixed.
func TestUnresponsiveNodeIsNotCountedAsReachable(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		time.Sleep(20 * time.Second)
		observer := leaderOf(nodes...)
		rest := except(nodes, observer)
		silent := rest[0]
		if q := observer.Status().Cluster.Quorum; q.Reachable != 3 {
			t.Fatalf("quorum = %+v, want three reachable voters", q)
		}
		h.net.Split([]string{ip(silent.num)}, []string{ip(observer.num), ip(rest[1].num)})
		startedAt := time.Now()
		h.waitFor(7*time.Second, "the partitioned node no longer counts as reachable", func() bool { return observer.Status().Cluster.Quorum.Reachable == 2 })
		lastSeen := func() time.Time {
			for _, p := range observer.Peers.ListPeers() {
				if p.ID == silent.ID() {
					return p.LastSeen.Time
				}
			}
			return time.Time{}
		}
		first := lastSeen()
		if age := startedAt.Sub(first); age < -time.Second || age > 5*time.Second {
			t.Errorf("LastSeen is %v before the partition, want between -1s and 5s", age)
		}
		for range 30 {
			time.Sleep(4 * time.Second)
			if at := lastSeen(); !at.Equal(first) {
				t.Fatalf("LastSeen moved by %v, want it fixed", at.Sub(first))
			}
		}
	})
}

// The loss of a quorum is dated to the last moment at which the quorum was certain, even while
// gossip still sees the other nodes. The same holds for the time of a quorum elsewhere.
func TestQuorumLossIsDatedToLastContact(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		time.Sleep(20 * time.Second)
		for i, n := range nodes {
			for _, o := range nodes[:i] {
				h.net.Split([]string{ip(n.num)}, []string{ip(o.num)})
			}
		}
		startedAt := time.Now()
		for time.Since(startedAt) < 20*time.Second {
			time.Sleep(100 * time.Millisecond)
			for _, n := range nodes {
				q := n.Peers.Quorum()
				for field, at := range map[string]time.Time{"LostAt": q.LostAt.Time, "ElsewhereAt": q.ElsewhereAt} {
					if off := at.Sub(startedAt); !at.IsZero() && (off > 500*time.Millisecond || off < -3*time.Second) {
						t.Fatalf("after %v: %s is %v after the partition began, want between -3s and 500ms", time.Since(startedAt), field, off)
					}
				}
				if time.Since(startedAt) > 3*time.Second && q.Held {
					t.Fatalf("an isolated node reports the quorum %+v, want none", q)
				}
			}
		}
	})
}

// mayHaveQuorumElsewhere reports whether the other voters have a quorum, or whether enough of them
// are unreachable that they could have one without this node knowing.
func mayHaveQuorumElsewhere(q model.Quorum) bool {
	return q.Elsewhere || q.Voters-q.Reachable > q.Voters/2
}
