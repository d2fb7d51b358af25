package gossip

import (
	"cmp"
	"slices"
	"time"

	"tocsin/fsm/model"
)

const (
	// addressChangeDelay is how long gossip may take to give up on a node's old address. During
	// that time, a node that restarted at another address looks like a duplicate of itself.
	addressChangeDelay = 30 * time.Second
	// duplicateTTL is how long a duplicate is reported after it was last seen. Conflicts surface in
	// push/pull exchanges, which happen once a minute with a random peer.
	duplicateTTL = 5 * time.Minute
)

// conflict records that a member's ID was announced from another address.
type conflict struct {
	address, otherAddress string
	firstSeen, lastSeen   time.Time
}

// recordConflict records a conflict. It keeps at most one per member.
func (g *Gossip) recordConflict(id model.NodeID, address, otherAddress string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.members[id]
	if m == nil {
		return
	}
	now, c := time.Now(), g.conflicts[id]
	// Several copies take turns, so a change of otherAddress continues the conflict.
	if c.address != address || now.Sub(c.lastSeen) > duplicateTTL {
		c = conflict{address: address, firstSeen: now}
	}
	c.otherAddress = otherAddress
	c.lastSeen = now
	if g.conflicts == nil {
		g.conflicts = make(map[model.NodeID]conflict)
	}
	g.conflicts[id] = c
}

// Duplicates returns the members whose ID is in use twice, ordered by ID. Such a member is alive at
// its own address, and a process at another address has used its ID within the last five minutes.
func (g *Gossip) Duplicates() []model.DuplicateNode {
	g.mu.Lock()
	defer g.mu.Unlock()
	var out []model.DuplicateNode
	for id, c := range g.conflicts {
		switch m := g.members[id]; {
		case m == nil || !m.Alive || m.Address != c.address || time.Since(c.lastSeen) > duplicateTTL:
			delete(g.conflicts, id)
		case g.hasLiveMemberAt(c.otherAddress): // the copy has rejoined with an ID of its own
		case time.Since(c.firstSeen) > addressChangeDelay && (m.Self || m.Since.Before(c.firstSeen) && m.Acked.After(c.firstSeen)):
			out = append(out, model.DuplicateNode{ID: id, Name: m.Meta.Name, Address: c.address, OtherAddress: c.otherAddress})
		}
	}
	slices.SortFunc(out, func(a, b model.DuplicateNode) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// hasLiveMemberAt reports whether a live member has the address. The caller must hold g.mu.
func (g *Gossip) hasLiveMemberAt(address string) bool {
	for _, m := range g.members {
		if m.Alive && m.Address == address {
			return true
		}
	}
	return false
}
