package peers

import (
	"time"

	"tocsin/fsm/model"
)

// isKnownDown reports whether p has been found dead. A node that this process has not met yet is not.
func isKnownDown(p *model.Peer) bool { return !p.Alive && !p.LastSeen.IsZero() }

// anticipateQuorumLoss makes the quorum and the roles in s agree with the list of nodes. Probes find a dead
// node within a second, whereas Raft keeps its leader until a timeout. Sending depends only on Raft's view.
func anticipateQuorumLoss(s *model.Status, now time.Time) {
	q, down, isLeaderDown := &s.Cluster.Quorum, 0, false
	for i := range s.Peers {
		if p := &s.Peers[i]; p.Voter && isKnownDown(p) {
			down++
			isLeaderDown = isLeaderDown || p.Role == model.RoleLeader
		}
	}
	isDoomed := q.Held && (isLeaderDown || down > 0 && q.Voters-down <= q.Voters/2)
	if isDoomed {
		q.Held, q.LostAt = false, model.At(now)
	}
	if q.Held {
		if s.Node.State == model.StateCandidate { // the quorum was checked after the state was read
			s.Node.State = model.StateFollower
		}
		return
	}
	if s.Node.State == model.StateLeader || s.Node.State == model.StateFollower {
		s.Node.State = model.StateCandidate
	}
	for i := range s.Peers {
		p := &s.Peers[i]
		if p.Role == model.RoleLeader {
			p.Role = model.RoleVoter
		}
		if isDoomed && p.IsMember() {
			p.Degraded, p.Unanswering = p.Alive, false
		}
	}
}
