package peers

import (
	"slices"
	"time"

	"tocsin/cluster/gossip"
	"tocsin/fsm/model"
)

// Only the leader knows which voters count toward the quorum, because a node may look alive in
// gossip while it ignores Raft's heartbeats. The leader includes the list of these voters in its
// probe responses, so a follower's copy is up to two seconds old.

// localFollowers returns the voters that follow this node, including this node itself. The result
// is empty if this node is not the leader.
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
func (ps *Peers) followers() (followerIDs []model.NodeID, ok bool) {
	leader, _ := ps.opts.Raft.Leader()
	switch {
	case leader == "" || !ps.opts.Raft.HasQuorum():
		return nil, false
	case leader == ps.self:
		followerIDs = ps.localFollowers()
	default:
		s, known := ps.probes.get(leader)
		if !known || time.Since(s.respondedAt) > ProbeTTL || len(s.followers) == 0 {
			return nil, false // no response yet
		}
		followerIDs = slices.Clone(s.followers)
		if !slices.Contains(followerIDs, ps.self) {
			followerIDs = append(followerIDs, ps.self) // this node follows the leader now
		}
	}
	return followerIDs, len(followerIDs) > 0
}

// markUnanswering sets Unanswering on the voters that do not follow the leader, if those are known.
func (ps *Peers) markUnanswering(peers []model.Peer) {
	followerIDs, ok := ps.followers()
	for i := range peers {
		p := &peers[i]
		p.Unanswering = ok && p.Voter && (!slices.Contains(followerIDs, p.ID) || isKnownDown(p))
	}
}

// BetterLeader returns a voter that is better connected than this node, or "" if there is none.
// Such a voter reaches all the voters that this node reaches, and at least one more.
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
// reachedBySelf and at least one more.
func (p probe) reachesMore(id model.NodeID, reachedBySelf map[model.NodeID]bool, voters []model.NodeID) bool {
	reachedByNode := map[model.NodeID]bool{id: true}
	for _, otherID := range p.reaches {
		reachedByNode[otherID] = true
	}
	reachesAnother := false
	for _, v := range voters {
		if reachedBySelf[v] && !reachedByNode[v] {
			return false
		}
		reachesAnother = reachesAnother || reachedByNode[v] && !reachedBySelf[v]
	}
	return reachesAnother
}
