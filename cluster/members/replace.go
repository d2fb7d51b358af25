package members

import (
	"context"
	"time"

	"tocsin/cluster/consensus"
)

// A node that comes back with an empty data folder has a new ID, so it is a new member. It replaces the
// member of the same name, if that one is unreachable. Only then does it get its vote; otherwise each such
// restart would add a voter that never comes back.

// replaceDelay is how long a member must be out of reach before a new one replaces it. A
// machine that only restarts keeps its place.
const replaceDelay = time.Minute

// presence is whether a member is alive.
type presence int

const (
	presenceDead        presence = iota
	presenceUnreachable          // it does not answer the leader, and may come back
	presenceAlive
)

// sameNameMember is a member with the name of a new one.
type sameNameMember struct {
	consensus.Server
	presence
}

// chooseReplaced returns the member that a new one replaces next, of all that have its name; nil if there is none.
// wait: one of them may be alive.
//
// If another living node has the name, or if two voters had it, the name proves nothing, and nobody is
// removed.
func chooseReplaced(same []sameNameMember) (next *consensus.Server, wait bool) {
	voters := 0
	for i := range same {
		switch s := &same[i]; {
		case s.presence == presenceAlive:
			return nil, false
		case s.presence == presenceUnreachable:
			wait = true
		case s.Voter:
			voters++
		}
	}
	for i := range same {
		if s := &same[i]; !wait && (!s.Voter || voters == 1) {
			return &s.Server, false
		}
	}
	return nil, wait
}

// sameNameMembers returns the other members with the name of s.
func (a *autopilot) sameNameMembers(ctx context.Context, cfg consensus.Configuration, s consensus.Server) (same []sameNameMember) {
	name := a.m.peers.NameOf(s.ID)
	for _, o := range cfg.Servers {
		if o.ID != s.ID && name != "" && a.m.peers.NameOf(o.ID) == name {
			same = append(same, sameNameMember{o, a.presenceOf(ctx, o)})
		}
	}
	return same
}

// presenceOf probes a member: gossip takes seconds to notice a dead one.
func (a *autopilot) presenceOf(ctx context.Context, s consensus.Server) presence {
	if s.ID == a.m.self || a.m.peers.IsReachable(ctx, s.ID, a.m.raft.Address(s.ID)) {
		delete(a.unreachableSince, s.ID)
		return presenceAlive
	}
	since, known := a.unreachableSince[s.ID]
	if !known {
		since = time.Now()
		a.unreachableSince[s.ID] = since
	}
	if peer, ok := a.m.peers.Member(s.ID); ok && peer.Alive || time.Since(since) < replaceDelay {
		return presenceUnreachable
	}
	return presenceDead
}

// replace removes a dead member for a new one of its name.
func (a *autopilot) replace(ctx context.Context, cfg consensus.Configuration, old, replacement consensus.Server) {
	if err := a.m.checkQuorumWithout(cfg, old, false, "replacing"); err != nil {
		a.m.log.Debug("a dead member is not replaced yet", "node", old.ID, "new_node", replacement.ID, "err", err)
		return
	}
	if a.removeDead(ctx, cfg, old) {
		a.m.log.Warn("removed a member that is gone: a new node of its name replaces it", "node", old.ID, "address", old.Address, "new_node", replacement.ID)
	}
}
