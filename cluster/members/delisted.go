package members

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
)

// A Deployment or an autoscaling group gives each replacement a new name, and lists its nodes under one
// DNS name in --cluster.peer. A member is delisted if the leader has seen its address under a name, and
// a fresh lookup no longer returns it. That alone removes no member, because many names omit a node
// that is merely down. The member must also be dead, and another node must have taken its place:
//
//   - If the old node stops first, the new one replaces it before it is promoted (findPredecessor).
//   - If the new node starts first, it already votes, and the old one is left over (findLeftover).

const (
	// lookupTimeout is short, because the autopilot does nothing else meanwhile.
	lookupTimeout = 2 * time.Second
	// listingDelay is how long a name may keep listing a machine that is gone, or omit a new one. It
	// allows for caches of two minutes, and for the time to update the name.
	listingDelay = 150 * time.Second
)

// listedMember is a member with what the leader knows about its address. The Listing is zero if no
// name has resolved to the address.
type listedMember struct {
	consensus.Server
	gossip.Listing
	// staying is set if the member is alive and has not announced its shutdown.
	staying bool
}

func (l listedMember) isDelisted() bool { return l.Peer != "" && !l.Current }

// lookUpMembers resolves --cluster.peer. It returns the members, or nil if a lookup fails. hasStrangers
// is set if a name also resolves to an address that no staying member has.
func (a *autopilot) lookUpMembers(ctx context.Context, cfg consensus.Configuration) (members []listedMember, hasStrangers bool) {
	g := a.m.peers.Gossip()
	if g == nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	listings := g.Listings(ctx, a.m.opts.ConfiguredPeers)
	if listings == nil {
		return nil, false
	}
	var staying []string
	for _, s := range cfg.Servers {
		address := a.m.raft.Address(s.ID)
		member := listedMember{s, listings[address], a.m.peers.IsAlive(s.ID) && !a.m.peers.HasAnnouncedShutdown(s.ID)}
		member.Peer = cmp.Or(member.Peer, a.m.nameOfAllPods())
		members = append(members, member)
		if member.staying {
			staying = append(staying, address)
		}
	}
	for address, l := range listings {
		hasStrangers = hasStrangers || l.Current && !slices.Contains(staying, address)
	}
	return members, hasStrangers
}

// nameOfAllPods returns the only value of --cluster.peer, if that is a DNS name and automatic recovery is
// enabled, or else "". That mode requires every node to be listed, so the name must have listed each
// member, even one that died before this process started.
func (m *Manager) nameOfAllPods() string {
	if peers := m.opts.ConfiguredPeers; m.opts.AutoRecover && len(peers) == 1 && isDNSName(peers[0]) {
		return peers[0]
	}
	return ""
}

// isDNSName reports whether a value of --cluster.peer has a name instead of an IP address.
func isDNSName(peer string) bool {
	_, err := netip.ParseAddrPort(peer)
	return err != nil
}

// findPredecessor returns a dead member that has left the name under which the new node s is listed, or
// nil. wait is set if such a member may still come back, or if a later lookup may still reveal one.
func (a *autopilot) findPredecessor(
	ctx context.Context, cfg consensus.Configuration, s consensus.Server,
) (old *consensus.Server, wait bool) {
	members, _ := a.lookUpMembers(ctx, cfg)
	i := slices.IndexFunc(members, func(l listedMember) bool { return l.ID == s.ID })
	if i < 0 || !members[i].Current { // the member that admitted s may have a newer response than this node's cache
		return nil, a.m.mayReplaceByListing(s) && a.anyMayLeaveSoon(ctx, cfg)
	}
	for _, other := range members {
		if other.Peer != members[i].Peer {
			continue
		}
		if !other.isDelisted() {
			wait = a.mayLeaveSoon(ctx, other.Server) || wait
			continue
		}
		switch a.presenceOf(ctx, other.Server) {
		case presenceAlive:
			return nil, a.anyMayLeaveSoon(ctx, cfg) // the response is incomplete
		case presenceUnreachable:
			wait = true
		case presenceDead:
			old = &other.Server
		}
	}
	return old, wait && old == nil
}

// mayReplaceByListing reports whether a lookup could show that s replaces a member of another name. The
// pod of a StatefulSet always has the name of its predecessor.
func (m *Manager) mayReplaceByListing(s consensus.Server) bool {
	_, _, inStatefulSet := gossip.SiblingHost(m.opts.ConfiguredPeers, m.peers.NameOf(s.ID))
	return !inStatefulSet && slices.ContainsFunc(m.opts.ConfiguredPeers, isDNSName)
}

// anyMayLeaveSoon applies mayLeaveSoon to every member, so that their delays run at the same time.
func (a *autopilot) anyMayLeaveSoon(ctx context.Context, cfg consensus.Configuration) (found bool) {
	for _, s := range cfg.Servers {
		if a.mayLeaveSoon(ctx, s) {
			found = true
		}
	}
	return found
}

// mayLeaveSoon reports whether s is a voter that has stopped responding less than listingDelay ago. If a
// new node were promoted beside each such voter, the dead ones would soon cost the quorum.
func (a *autopilot) mayLeaveSoon(ctx context.Context, s consensus.Server) bool {
	return s.Voter && a.presenceOf(ctx, s) != presenceAlive && time.Since(a.unreachableSince[s.ID]) < listingDelay
}

// findLeftover returns a dead and delisted member that the cluster has no use for, or nil. The names
// must resolve to exactly the staying members: any other address may be that of a returning member.
func (a *autopilot) findLeftover(ctx context.Context, cfg consensus.Configuration) *consensus.Server {
	members, hasStrangers := a.lookUpMembers(ctx, cfg)
	if hasStrangers || slices.ContainsFunc(members, func(l listedMember) bool { return l.staying && l.isDelisted() }) {
		return nil
	}
	for _, l := range members {
		isGone := l.isDelisted() && !a.m.peers.IsAlive(l.ID)
		if isGone && (isSpare(l.Server, members) || a.isRetiredPod(l.Server)) {
			return &l.Server
		}
	}
	return nil
}

// isSpare reports whether at least three voters stay, and tolerate as many failures without the member s
// as they would with it.
func isSpare(s consensus.Server, members []listedMember) bool {
	voters, staying := 0, 0
	for _, l := range members {
		if l.Voter {
			voters++
		}
		if l.Voter && l.staying {
			staying++
		}
	}
	return staying >= 3 && (!s.Voter || voters%2 == 0)
}

// isRetiredPod reports whether s is a pod that was shut down, and whose name no other pod will get.
func (a *autopilot) isRetiredPod(s consensus.Server) bool {
	wasShutDown := !s.Voter || a.m.peers.HasAnnouncedShutdown(s.ID)
	return a.m.opts.AutoRecover && wasShutDown && !gossip.IsStatefulSetPod(a.m.peers.NameOf(s.ID))
}
