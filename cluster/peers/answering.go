package peers

import (
	"context"
	"slices"
	"time"

	"tocsin/cluster/gossip"
	"tocsin/fsm/model"
)

// Only the leader knows which voters count for the quorum: gossip may still see a node that
// answers no heartbeat. The leader sends the list in its answers to probes, so a follower has
// it two seconds late.

// answering are the voters that answer this node as their leader, itself included; none
// while it does not lead.
func (ps *Peers) answering() []model.NodeID {
	return slices.DeleteFunc(ps.opts.Raft.Answering(), func(id model.NodeID) bool { return id != ps.self && !ps.answersPort(id) })
}

// answersPort reports whether a node answers probes. A heartbeat whose packets are dropped
// fails late, so heartbeats alone do not show it. A node that was not probed yet counts.
func (ps *Peers) answersPort(id model.NodeID) bool {
	s, ok := ps.probes.get(id)
	return !ok || s.answeredAt.IsZero() && s.goneSince.IsZero() || s.alive()
}

// followers are the voters that answer the leader. ok is false where this node does not know.
func (ps *Peers) followers() (of []model.NodeID, ok bool) {
	leader, _ := ps.opts.Raft.Leader()
	switch {
	case leader == "" || !ps.opts.Raft.HasQuorum():
		return nil, false
	case leader == ps.self:
		of = ps.answering()
	default:
		s, known := ps.probes.get(leader)
		if !known || time.Since(s.answeredAt) > ProbeValidFor || len(s.followers) == 0 {
			return nil, false // no answer yet, or an older release
		}
		of = slices.Clone(s.followers)
		if !slices.Contains(of, ps.self) {
			of = append(of, ps.self) // this node follows the leader now
		}
	}
	return of, len(of) > 0
}

// CountFollowers counts the voters that answer the leader, and marks the others as
// Unanswering. Without a leader, or without its list, it counts the voters that answered
// recently, but no more than seen.
func (ps *Peers) CountFollowers(seen int, peers []model.Peer) int {
	of, ok := ps.followers()
	if !ok {
		return min(seen, heardVoters(peers))
	}
	answer := 0
	for i := range peers {
		p := &peers[i]
		switch {
		case !p.Voter:
		case slices.Contains(of, p.ID):
			answer++
		default:
			p.Unanswering = true
		}
	}
	return answer
}

// Answers reports whether a node answers a probe or, if its port is blocked, a ping.
func (ps *Peers) Answers(ctx context.Context, id model.NodeID, address string) bool {
	a, err := ps.askProbe(ctx, address)
	return err == nil && a.facts.ID == id || ps.gossip != nil && ps.gossip.Pings(id, lostPingsBeforeGone)
}

// TookAddress reports whether a node answers at the address of an old one, which does not answer
// any more. That shows at once that the old one is gone. After a cut gossip may need 20 seconds.
func (ps *Peers) TookAddress(ctx context.Context, id, old model.NodeID, address string) bool {
	a, err := ps.askProbe(ctx, address)
	return err == nil && a.facts.ID == id && !ps.Answers(ctx, old, address)
}

// BetterPlaced is a voter that reaches all voters that this node reaches and
// more; "" if there is none.
func (ps *Peers) BetterPlaced() model.NodeID {
	reached := map[model.NodeID]bool{ps.self: true}
	voters := ps.opts.Raft.Voters()
	for _, id := range voters {
		if s, ok := ps.probes.get(id); ok && s.alive() {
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
		if s.facts.Flags&(gossip.FlagDraining|gossip.FlagStorageFailed|gossip.FlagDegraded) == 0 && s.reachesMore(id, reached, voters) {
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
