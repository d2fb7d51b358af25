package members

import (
	"context"
	"errors"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/transport"
)

// A node that returns with an empty data directory has a new ID, so it is a new member. If an old
// member with the same name is unreachable, that member is removed before the new node is promoted.
// Otherwise each such restart would add a dead voter to the cluster.

// replaceDelay is how long a member must be unreachable before a new node replaces it, so that a
// machine that only reboots stays a member. A member that has announced its shutdown is replaced as
// soon as it stops responding, if it has given up its vote or automatic recovery is enabled.
const replaceDelay = time.Minute

// presence describes whether a member is alive.
type presence int

const (
	presenceDead        presence = iota
	presenceUnreachable          // does not respond but may come back, or is about to stop
	presenceAlive
)

// sameNameMember is a member that has the same name as a new node.
type sameNameMember struct {
	server   consensus.Server
	presence presence
}

// chooseReplaced returns the member that a new node replaces next, or nil if there is none. The
// wait result is true if the decision must be postponed because a member may still be alive.
//
// If a live member has the name too, the name is not unique, so no member is replaced. Dead
// non-voters are always replaced, but a dead voter is replaced only if it is the only voter with
// the name.
func chooseReplaced(sameName []sameNameMember) (next *consensus.Server, wait bool) {
	voters := 0
	for i := range sameName {
		switch s := &sameName[i]; {
		case s.presence == presenceAlive:
			return nil, false
		case s.presence == presenceUnreachable:
			wait = true
		case s.server.Voter:
			voters++
		}
	}
	for i := range sameName {
		if s := &sameName[i]; !wait && (!s.server.Voter || voters == 1) {
			return &s.server, false
		}
	}
	return nil, wait
}

// sameNameMembers returns the other members that have the same name as s.
func (a *autopilot) sameNameMembers(ctx context.Context, cfg consensus.Configuration, s consensus.Server) (sameName []sameNameMember) {
	name := a.m.peers.NameOf(s.ID)
	for _, other := range cfg.Servers {
		if other.ID != s.ID && name != "" && a.m.peers.NameOf(other.ID) == name {
			sameName = append(sameName, sameNameMember{other, a.presenceOf(ctx, other)})
		}
	}
	return sameName
}

// presenceOf probes a member directly, because gossip takes seconds to notice a dead node.
func (a *autopilot) presenceOf(ctx context.Context, s consensus.Server) presence {
	reachable := s.ID == a.m.self || a.m.peers.IsReachable(ctx, s.ID, a.m.raft.Address(s.ID))
	peer, _ := a.m.peers.Member(s.ID)
	switch stopping := (!s.Voter || a.m.opts.AutoRecover) && a.m.peers.HasAnnouncedShutdown(s.ID); {
	case stopping && reachable:
		return presenceUnreachable // otherwise it would stay a voter beside the new node
	case stopping:
		return presenceDead
	case reachable:
		delete(a.unreachableSince, s.ID)
		return presenceAlive
	}
	since, known := a.unreachableSince[s.ID]
	if !known {
		since = time.Now()
		a.unreachableSince[s.ID] = since
	}
	if peer.Alive || time.Since(since) < replaceDelay {
		return presenceUnreachable
	}
	return presenceDead
}

// replace removes a dead member in favor of a new node.
func (a *autopilot) replace(ctx context.Context, cfg consensus.Configuration, old, replacement consensus.Server) {
	if a.removeDead(ctx, cfg, old) {
		if old.Voter {
			a.hasReplacedVoter[replacement.ID] = true
		}
		a.m.log.Warn("Removed dead member that a new node replaces", "node", old.ID, "address", old.Address, "new_node", replacement.ID)
	}
}

// removeDead removes the dead member s, unless cfg is stale or the rest would have no quorum. It
// reports whether it did. After a failure, the autopilot retries in its next round.
func (a *autopilot) removeDead(ctx context.Context, cfg consensus.Configuration, s consensus.Server) bool {
	a.m.changeMu.Lock()
	defer a.m.changeMu.Unlock()
	if a.hasChanged(cfg) {
		return false
	}
	if err := a.m.checkQuorumWithout(cfg, s, false, a.m.peers.IsAlive); err != nil {
		a.m.log.Debug("Cannot remove dead member yet", "node", s.ID, "err", err)
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	err := a.m.remove(ctx, a.term, s.ID)
	var refusal *transport.RemoteError
	if errors.As(err, &refusal) && a.term.Context().Err() == nil {
		a.m.log.Warn("Failed to remove dead member; will retry", "node", s.ID, "err", err)
	}
	return err == nil && a.term.Context().Err() == nil
}
