package cluster_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster"
	"tocsin/cluster/clustertest"
	"tocsin/fsm/model"
)

// block stops a protocol between all pairs of the given nodes.
func (r *rig) block(p clustertest.Protocol, of ...*node) {
	for i, a := range of {
		for _, b := range of[i+1:] {
			r.net.Block(ip(a.i), ip(b.i), p)
		}
	}
}

// unblock takes back block.
func (r *rig) unblock(p clustertest.Protocol, of ...*node) {
	for i, a := range of {
		for _, b := range of[i+1:] {
			r.net.Unblock(ip(a.i), ip(b.i), p)
		}
	}
}

// stayInSight fails if one of three nodes loses another within d.
func (r *rig) stayInSight(d time.Duration, nodes ...*node) {
	r.Helper()
	for range d / (100 * time.Millisecond) {
		time.Sleep(100 * time.Millisecond)
		for _, n := range nodes {
			if q := n.Peers.Quorum(); q.Reachable != 3 {
				r.Fatalf("node %d: %+v", n.i, q)
			}
		}
	}
}

// TestWaitingNodeHearsOfTheQuorum: a node that cannot become a member, because it does
// not reach the leader, knows that the members have a quorum, as long as it hears so.
func TestWaitingNodeHearsOfTheQuorum(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		r.net.Split([]string{ip(4)}, []string{ip(leaderOf(nodes...).i)})
		d := r.start(4, peers(1, 2, 3))
		r.until(10*time.Second, "it hears of a quorum", func() bool { return d.Peers.Quorum().Elsewhere })
		time.Sleep(20 * time.Second)
		q := d.Peers.Quorum()
		if q.Held || q.Voters != 0 || !q.Elsewhere || time.Since(q.ElsewhereAt) > 5*time.Second {
			r.Errorf("it sees %+v", q)
		}
		for _, n := range nodes {
			r.net.Split([]string{ip(4)}, []string{ip(n.i)})
		}
		r.until(11*time.Second, "it hears of none", func() bool { return !d.Peers.Quorum().Elsewhere })
		stopAll(append(nodes, d)...)
	})
}

// TestKilledNodeIsMissedAtOnce: gossip alone takes seconds.
func TestKilledNodeIsMissedAtOnce(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		time.Sleep(5 * time.Second)
		dead := raftPeers(nodes, leaderOf(nodes...))[0]
		rest := raftPeers(nodes, dead)
		dead.crash()
		r.until(1500*time.Millisecond, "the others miss it", func() bool {
			for _, n := range rest {
				_, of := n.Peers.Rank(key("x"))
				if n.Peers.Quorum().Reachable != 2 || peerOf(n, dead.ID()).Alive || of != 2 {
					return false
				}
			}
			return true
		})
		again := r.start(dead.i, peers(1, 2, 3))
		r.until(5*time.Second, "the others see it again", func() bool {
			return rest[0].Peers.Quorum().Reachable == 3 && rest[1].Peers.Quorum().Reachable == 3 && again.isReady()
		})
		stopAll(append(rest, again)...)
	})
}

// TestLossMakesNobodyFlap: a third of all packets lost, the nodes see each other
// all the time and elect nobody.
func TestLossMakesNobodyFlap(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		time.Sleep(5 * time.Second)
		term := nodes[0].Status().Node.Term
		for _, p := range [][2]int{{1, 2}, {1, 3}, {2, 3}} {
			r.net.Loss(ip(p[0]), ip(p[1]), 0.3)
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
			t.Errorf("in two minutes a node was not in sight %d of 3600 times", flaps)
		}
		t.Logf("without a leader %d of 3600 times, %d elections", lost, nodes[0].Status().Node.Term-term)
		r.net.Heal()
		time.Sleep(5 * time.Second)
		stopAll(nodes...)
	})
}

// TestLostAnswersInARowMakeNobodyFlap: a port that is silent two seconds in three
// swallows every second question, and a node that asks no sooner than usual after a
// lost one would lose them all.
func TestLostAnswersInARowMakeNobodyFlap(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		defer stopAll(nodes...)
		time.Sleep(5 * time.Second)
		r.block(clustertest.UDP, nodes...)
		time.Sleep(20 * time.Second) // gossip has lost them all
		for range 20 {
			r.block(clustertest.TCP, nodes...)
			r.stayInSight(2*time.Second, nodes...)
			r.unblock(clustertest.TCP, nodes...)
			r.stayInSight(time.Second, nodes...)
		}
		r.net.Heal()
		time.Sleep(5 * time.Second)
	})
}

// TestWithoutUDP: where UDP never gets through, a cluster forms, its nodes see each other
// all the time, and each other's facts, and they miss who is gone. Without a quorum they
// take turns and hear what the others have sent.
func TestWithoutUDP(t *testing.T) {
	bubble(t, func(r *rig) {
		for i := 1; i <= 4; i++ {
			for j := 1; j < i; j++ {
				r.net.Block(ip(i), ip(j), clustertest.UDP)
			}
		}
		nodes := r.trio()
		r.stayInSight(time.Minute, nodes...)
		r.ranks(nodes...)
		nodes[1].Peers.SetDraining(true)
		time.Sleep(3 * time.Second)
		r.ranks(nodes[0], nodes[2])
		nodes[1].stop()
		r.until(3*time.Second, "it is missed", func() bool { return nodes[0].Peers.Quorum().Reachable == 2 })
		nodes[1] = r.start(2, peers(1, 2, 3))
		r.until(10*time.Second, "it is back", func() bool { return nodes[1].isReady() && nodes[0].Peers.Quorum().Reachable == 3 })
		nodes = append(nodes, r.start(4, peers(1, 2, 3)))
		r.until(20*time.Second, "four voters", func() bool { return nodes[0].Peers.Quorum().Voters == 4 && nodes[3].isReady() })
		nodes[2].crash()
		nodes[3].crash()
		a, b := nodes[0], nodes[1]
		r.until(5*time.Second, "the quorum is lost", func() bool { return !a.Peers.Quorum().Held && !b.Peers.Quorum().Held })
		time.Sleep(3 * time.Second)
		r.ranks(a, b)
		a.Offline.Announce(a.overlay(key("x"), 1, 7))
		r.until(time.Second, "the other hears of what was sent", func() bool { return len(b.Offline.Overlays(key("x"))) == 1 })
		stopAll(a, b)
	})
}

// TestWithoutTCP: nobody has a quorum, all see each other, so nobody
// waits for a majority out of sight, and they agree on who sends.
func TestWithoutTCP(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		time.Sleep(5 * time.Second)
		r.block(clustertest.TCP, nodes...)
		r.until(5*time.Second, "all are degraded, and not cut off", func() bool {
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
					t.Fatalf("node %d: %+v", n.i, q)
				}
			}
		}
		r.ranks(nodes...)
		r.net.Heal()
		r.until(20*time.Second, "a quorum again", func() bool {
			return nodes[0].Peers.Quorum().Held && nodes[1].Peers.Quorum().Held && nodes[2].Peers.Quorum().Held
		})
		stopAll(nodes...)
	})
}

// TestWithoutTCPOnOneNode: it sees by gossip that the others have a quorum, so
// it counts as cut off, and lets them go first; they do not wait for it.
func TestWithoutTCPOnOneNode(t *testing.T) {
	bubble(t, func(r *rig) {
		regs := make(map[string]*prometheus.Registry)
		nodes := r.trio(func(o *cluster.Options) {
			reg := newRegistry()
			o.Registerer, regs[o.Name] = reg, reg
		})
		time.Sleep(5 * time.Second)
		lost := raftPeers(nodes, leaderOf(nodes...))[0]
		rest := raftPeers(nodes, lost)
		r.block(clustertest.TCP, lost, rest[0])
		r.block(clustertest.TCP, lost, rest[1])
		r.until(5*time.Second, "it knows", func() bool { return !lost.Peers.Quorum().Held })
		for range 300 {
			if q := lost.Peers.Quorum(); q.Held || !mayHaveQuorumElsewhere(q) {
				t.Fatalf("the node without Raft: %+v", q)
			}
			time.Sleep(100 * time.Millisecond)
		}
		for i := range 20 {
			if rank, of := lost.Peers.Rank(key(string(rune('a' + i)))); rank != 2 || of != 3 {
				t.Errorf("it ranks %d of %d, want behind both others", rank, of)
			}
		}
		r.ranks(rest...)
		// Gossip sees three. What counts for the quorum is two, to the leader and
		// to who follows it.
		for _, n := range rest {
			s := n.Status()
			if s.Cluster.Quorum.Reachable != 2 || !s.Cluster.Quorum.Held || n.Peers.Quorum().Reachable != 3 {
				t.Errorf("node %d: %+v", n.i, s.Cluster.Quorum)
			}
			if got := gather(r.T, regs[n.Name()])["tocsin_raft_voters_reachable"]; got != 2 {
				t.Errorf("node %d: the metric says %v", n.i, got)
			}
			for _, p := range s.Peers {
				if p.Unanswering != (p.ID == lost.ID()) {
					t.Errorf("node %d says of %s: unanswering %t", n.i, p.ID, p.Unanswering)
				}
			}
		}
		r.net.Heal()
		r.until(20*time.Second, "a quorum again", func() bool { return lost.Peers.Quorum().Held })
		r.until(10*time.Second, "all count three again", func() bool {
			return rest[0].Status().Cluster.Quorum.Reachable == 3 && rest[1].Status().Cluster.Quorum.Reachable == 3 && lost.Status().Cluster.Quorum.Reachable == 3
		})
		stopAll(nodes...)
	})
}

// TestFlappingNodeElectsNobody: a node that is cut off again and again disturbs
// the others' leader only when it is the leader itself.
func TestFlappingNodeElectsNobody(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		time.Sleep(5 * time.Second)
		leader := leaderOf(nodes...)
		term := leader.Status().Node.Term
		flaps := raftPeers(nodes, leader)[0]
		rest := raftPeers(nodes, flaps)
		for i := range 40 {
			r.net.Split([]string{ip(flaps.i)}, []string{ip(rest[0].i), ip(rest[1].i)})
			time.Sleep(time.Duration(1+i%14) * time.Second)
			r.net.Heal()
			time.Sleep(time.Duration(1+i%3) * time.Second)
		}
		if s := leader.Status(); s.Node.State != model.StateLeader || s.Node.Term != term {
			t.Errorf("after 40 cuts of a follower the leader is %s in term %d, was leading in %d", s.Node.State, s.Node.Term, term)
		}
		r.until(5*time.Second, "it follows again", func() bool { return flaps.Peers.Quorum().Held })
		stopAll(nodes...)
	})
}

// TestLeaderThatDoesNotReachAVoterGivesWay: the link between the leader and one
// node is broken one way, and so are their connections. A node that reaches both
// leads then, everybody has a quorum, and it stays so.
func TestLeaderThatDoesNotReachAVoterGivesWay(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		time.Sleep(5 * time.Second)
		leader := leaderOf(nodes...)
		far := raftPeers(nodes, leader)[0]
		middle := raftPeers(nodes, leader)[1]
		term := leader.Status().Node.Term
		r.net.Cut(ip(leader.i), ip(far.i))
		r.until(14*time.Second, "the node that reaches both leads", func() bool {
			return leaderOf(nodes...) == middle && leader.Peers.Quorum().Held && middle.Peers.Quorum().Held && far.Peers.Quorum().Held
		})
		for range 600 {
			time.Sleep(200 * time.Millisecond)
			for _, n := range nodes {
				if !n.Peers.Quorum().Held {
					t.Fatalf("node %d has no quorum any more", n.i)
				}
			}
		}
		if now := middle.Status().Node.Term; now > term+2 {
			t.Errorf("%d elections", now-term)
		}
		far.put("through the middle")
		leader.put("too")
		r.net.Heal()
		time.Sleep(5 * time.Second)
		r.sameState(nodes...)
		stopAll(nodes...)
	})
}

// TestSilentNodeIsNoneThatCanBeLost: the status does not wait for gossip to miss a
// node, and when that was last seen stays as it was.
func TestSilentNodeIsNoneThatCanBeLost(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		defer stopAll(nodes...)
		time.Sleep(20 * time.Second)
		looker := leaderOf(nodes...)
		rest := raftPeers(nodes, looker)
		silent := rest[0]
		if q := looker.Status().Cluster.Quorum; q.Reachable != 3 {
			t.Fatalf("%+v", q)
		}
		r.net.Split([]string{ip(silent.i)}, []string{ip(looker.i), ip(rest[1].i)})
		began := time.Now()
		r.until(7*time.Second, "it does not count any more", func() bool { return looker.Status().Cluster.Quorum.Reachable == 2 })
		lastSeen := func() time.Time {
			for _, p := range looker.Peers.ListPeers() {
				if p.ID == silent.ID() {
					return p.LastSeen.Time
				}
			}
			return time.Time{}
		}
		first := lastSeen()
		if age := began.Sub(first); age < -time.Second || age > 5*time.Second {
			t.Errorf("last seen %v before it fell silent", age)
		}
		for range 30 {
			time.Sleep(4 * time.Second)
			if at := lastSeen(); !at.Equal(first) {
				t.Fatalf("last seen moved by %v", at.Sub(first))
			}
		}
	})
}

// TestQuorumIsLostWhenItWasLastSure: the loss of a quorum is counted from when it
// was last there for certain, also while gossip still sees the others, and not over
// a time in which the process stood still.
func TestQuorumIsLostWhenItWasLastSure(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		defer stopAll(nodes...)
		time.Sleep(20 * time.Second)
		for i, n := range nodes {
			for _, o := range nodes[:i] {
				r.net.Split([]string{ip(n.i)}, []string{ip(o.i)})
			}
		}
		began := time.Now()
		for time.Since(began) < 20*time.Second {
			time.Sleep(100 * time.Millisecond)
			for _, n := range nodes {
				q := n.Peers.Quorum()
				for what, at := range map[string]time.Time{"lost": q.LostAt.Time, "heard elsewhere": q.ElsewhereAt} {
					if off := at.Sub(began); !at.IsZero() && (off > 500*time.Millisecond || off < -3*time.Second) {
						t.Fatalf("after %v: %s %v after the cut", time.Since(began), what, off)
					}
				}
				if time.Since(began) > 3*time.Second && q.Held {
					t.Fatalf("a quorum alone: %+v", q)
				}
			}
		}
	})
}

// mayHaveQuorumElsewhere reports whether the other voters have a quorum, or could form one unseen.
func mayHaveQuorumElsewhere(q model.Quorum) bool {
	return q.Elsewhere || q.Voters-q.Reachable > q.Voters/2
}
