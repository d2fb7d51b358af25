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
	q := &s.Cluster.Quorum
	isDoomed := q.Held && willLoseQuorum(s)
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

// willLoseQuorum reports whether the leader is known to be down, or so many voters that the others are no majority.
func willLoseQuorum(s *model.Status) bool {
	down := 0
	for i := range s.Peers {
		if p := &s.Peers[i]; p.Voter && isKnownDown(p) {
			if p.Role == model.RoleLeader {
				return true
			}
			down++
		}
	}
	voters := s.Cluster.Quorum.Voters
	return down > 0 && voters-down <= voters/2
}
