package cluster_test

import (
	"testing"
	"time"

	"tocsin/fsm/model"
)

// expectConsistentStatus checks the status of the nodes ten times a second, for ten seconds.
func (h *harness) expectConsistentStatus(nodes ...*node) {
	for range 100 {
		time.Sleep(100 * time.Millisecond)
		for _, n := range nodes {
			s := n.Status()
			q, leader, alive := s.Cluster.Quorum, s.Cluster.Leader, 0
			for _, p := range s.Peers {
				if p.Alive {
					alive++
				}
			}
			if q.Held != (leader != nil) || q.Held == (s.Node.State == model.StateCandidate) || q.Reachable > alive || q.Held && (!leader.Alive || alive < 2) {
				h.Errorf("node %d is a %s with %d nodes alive, quorum %+v and leader %+v", n.num, s.Node.State, alive, q, leader)
				return
			}
		}
	}
}

func TestStatusIsConsistentWhileNodesDie(t *testing.T) {
	for name, leaderSurvives := range map[string]bool{"a leader is left": true, "a follower is left": false} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				nodes := h.startThreeNodes()
				time.Sleep(10 * time.Second)
				first := leaderOf(nodes...)
				first.kill()
				nodes = except(nodes, first)
				h.expectConsistentStatus(nodes...)
				h.waitFor(time.Minute, "a new leader", func() bool { return leaderOf(nodes...) != nil })
				second := leaderOf(nodes...)
				if leaderSurvives {
					second = except(nodes, second)[0]
				}
				second.kill()
				nodes = except(nodes, second)
				h.expectConsistentStatus(nodes...)
				stopAll(nodes...)
			})
		})
	}
}

func TestNodeRemovedWhileStoppedIsNoMember(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		removed := except(nodes, leader)[0]
		rest := except(nodes, removed)
		removed.stop()
		h.noError(leader.remove(removed.ID()))
		removed = h.start(removed.num, withPeers(1, 2, 3))
		h.waitFor(time.Minute, "the removed node knows", func() bool { return removed.Status().Node.State == model.StateRemoved })
		for _, p := range removed.Status().Peers {
			if p.Self && (p.IsMember() || p.Voter) {
				h.Errorf("the removed node describes itself as %+v, want no member", p)
			}
		}
		stopAll(append(rest, removed)...)
	})
}
