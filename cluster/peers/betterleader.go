package peers

import (
	"slices"
	"time"

	"tocsin/cluster/gossip"
	"tocsin/fsm/model"
)

// Only the leader knows which voters count toward the quorum, because gossip may still see a node
// that ignores heartbeats. The leader includes the list in its probe responses, so a follower's
// copy is up to two seconds old.

// localFollowers returns the voters that follow this node, including itself. It returns none unless
// this node is the leader.
func (ps *Peers) localFollowers() []model.NodeID {
	return slices.DeleteFunc(ps.opts.Raft.ReachableVoters(), func(id model.NodeID) bool { return id != ps.self && !ps.respondsToProbes(id) })
}

// respondsToProbes reports whether a node responds to probes, or has not been probed yet. Raft's
// heartbeats alone are not enough, because a heartbeat whose packets are dropped fails only after a
// long timeout.
func (ps *Peers) respondsToProbes(id model.NodeID) bool {
	s, ok := ps.probes.get(id)
	return !ok || s.respondedAt.IsZero() && s.goneSince.IsZero() || s.isAlive()
}

// followers returns the voters that follow the leader, and whether they are known.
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
			return nil, false // no response yet, or an older version
		}
		of = slices.Clone(s.followers)
		if !slices.Contains(of, ps.self) {
			of = append(of, ps.self) // this node follows the leader now
		}
	}
	return of, len(of) > 0
}

// countFollowers returns the number of voters that follow the leader, and marks the other voters in
// peers as Unanswering. If the leader's list is unknown, it returns the number of voters that
// responded recently, but at most aliveCount.
func (ps *Peers) countFollowers(seen int, peers []model.Peer) int {
	of, ok := ps.followers()
	if !ok {
		return min(seen, countResponsiveVoters(peers))
	}
	n := 0
	for i := range peers {
		p := &peers[i]
		switch {
		case !p.Voter:
		case slices.Contains(of, p.ID):
			n++
		default:
			p.Unanswering = true
		}
	}
	return n
}

// BetterLeader returns a voter that reaches every voter that this node reaches, and at least one
// more. It returns "" if there is none.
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

// reachesMore reports whether the probed node, which has the given ID, reaches all the voters in
// the set reached and at least one more.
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
