package peers

import (
	"slices"
	"time"

	"tocsin/cluster/gossip"
	"tocsin/fsm/model"
)

// Only the leader knows which voters count for the quorum: gossip may still see a node that
// answers no heartbeat. The leader sends the list in its answers to probes, so a follower has
// it two seconds late.

// localFollowers are the voters that answer this node as their leader, itself included; none
// while it does not lead.
func (ps *Peers) localFollowers() []model.NodeID {
	return slices.DeleteFunc(ps.opts.Raft.ReachableVoters(), func(id model.NodeID) bool { return id != ps.self && !ps.respondsToProbes(id) })
}

// respondsToProbes reports whether a node answers probes. A heartbeat whose packets are dropped
// fails late, so heartbeats alone do not show it. A node that was not probed yet counts.
func (ps *Peers) respondsToProbes(id model.NodeID) bool {
	s, ok := ps.probes.get(id)
	return !ok || s.respondedAt.IsZero() && s.goneSince.IsZero() || s.isAlive()
}

// followers are the voters that answer the leader. ok is false where this node does not know.
func (ps *Peers) followers() (of []model.NodeID, ok bool) {
	leader, _ := ps.opts.Raft.Leader()
	switch {
	case leader == "" || !ps.opts.Raft.HasQuorum():
		return nil, false
	case leader == ps.self:
		of = ps.localFollowers()
	default:
		s, known := ps.probes.get(leader)
		if !known || time.Since(s.respondedAt) > ProbeTTL || len(s.followers) == 0 {
			return nil, false // no answer yet, or an older release
		}
		of = slices.Clone(s.followers)
		if !slices.Contains(of, ps.self) {
			of = append(of, ps.self) // this node follows the leader now
		}
	}
	return of, len(of) > 0
}

// countFollowers counts the voters that answer the leader, and marks the others as
// Unanswering. Without a leader, or without its list, it counts the voters that answered
// recently, but no more than seen.
func (ps *Peers) countFollowers(seen int, peers []model.Peer) int {
	of, ok := ps.followers()
	if !ok {
		return min(seen, countResponsiveVoters(peers))
	}
	resp := 0
	for i := range peers {
		p := &peers[i]
		switch {
		case !p.Voter:
		case slices.Contains(of, p.ID):
			resp++
		default:
			p.Unanswering = true
		}
	}
	return resp
}

// BetterLeader is a voter that reaches all voters that this node reaches and
// more; "" if there is none.
func (ps *Peers) BetterLeader() model.NodeID {
	reached := map[model.NodeID]bool{ps.self: true}
	voters := ps.opts.Raft.Voters()
	for _, id := range voters {
		if s, ok := ps.probes.get(id); ok && s.isAlive() {
			reached[id] = true
		}
	}
	if len(reached) >= len(voters) {
		return ""
	}
	for _, id := range voters {
		if id == ps.self || !reached[id] {
			continue
		}
		s, _ := ps.probes.get(id)
		if s.meta.Flags&(gossip.FlagDraining|gossip.FlagStorageFailed|gossip.FlagDegraded) == 0 && s.reachesMore(id, reached, voters) {
			return id
		}
	}
	return ""
}

// reachesMore reports whether the probed node reaches all nodes in reached and more voters.
func (p probe) reachesMore(id model.NodeID, reached map[model.NodeID]bool, voters []model.NodeID) bool {
	sees := map[model.NodeID]bool{id: true}
	for _, o := range p.reaches {
		sees[o] = true
	}
	more := false
	for _, v := range voters {
		if reached[v] && !sees[v] {
			return false
		}
		more = more || sees[v] && !reached[v]
	}
	return more
}
