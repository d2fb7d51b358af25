package bootstrap

import (
	"cmp"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Node is what a node answers when it is asked who it is.
type Node struct {
	ID model.NodeID `json:"id"`
	// Address is where the others reach it, as it tells them.
	Address string `json:"address"`
	// Cluster is the one that it is a member of, "" while it has none.
	Cluster model.ClusterID `json:"cluster,omitempty"`
	// Empty: it has no Raft log and may vote, so it can found a cluster.
	Empty bool `json:"empty,omitempty"`
	// Peers are the nodes that answer behind the peers that it was given.
	Peers []model.NodeID `json:"peers,omitempty"`
	// Commands is the newest command version that it knows.
	Commands uint32 `json:"commands,omitempty"`
}

// Peer is one of the addresses that a node was given as its peers.
type Peer struct {
	// Address is the address, or the name where it has none.
	Address string
	// Node is what was answered there; its ID is "" where nothing was, and Err says why.
	Node Node
	Err  error
	// Trusted: the peer has shown that it has the same configuration, or there is
	// nothing that it would have to show.
	Trusted bool
}

// View is what a node without a cluster sees.
type View struct {
	Self Node
	// Peers has no address that leads to this node itself.
	Peers []Peer
	// RequiredProof is what peers have to show, in words, and Prove what to do where they have not.
	RequiredProof, ProofAdvice string
	// Expect is how many nodes are to found the cluster, if somebody said so; 0: all
	// peers and this node.
	Expect int
	// EnoughFor is for how long there have been enough to found (see Step.Enough).
	EnoughFor time.Duration
}

// IsEnough reports whether some of all nodes may found a cluster without the rest: if the
// rest is fewer than a quorum of such a cluster.
func IsEnough(some, all int) bool { return all-some < some/2+1 }

// ExpectedSize is how many nodes there are to be.
func (v View) ExpectedSize() int {
	if v.Expect > 0 {
		return v.Expect
	}
	return len(v.respondersByID()) + v.countUnreachable() + 1
}

// respondersByID has the answers, each node once: two addresses may lead to the same.
func (v View) respondersByID() []Peer {
	out := slices.DeleteFunc(slices.Clone(v.Peers), func(p Peer) bool { return p.Node.ID == "" })
	slices.SortStableFunc(out, func(a, b Peer) int { return cmp.Compare(a.Node.ID, b.Node.ID) })
	return slices.CompactFunc(out, func(a, b Peer) bool { return a.Node.ID == b.Node.ID })
}

func (v View) countUnreachable() (n int) {
	for _, p := range v.Peers {
		if p.Node.ID == "" {
			n++
		}
	}
	return n
}

// members are the peers that have a cluster.
func (v View) members() []Peer {
	return slices.DeleteFunc(v.respondersByID(), func(p Peer) bool { return p.Node.Cluster == "" })
}

// Candidates are the nodes that this one can found a cluster with, itself included,
// ascending by ID.
func (v View) Candidates() []Peer {
	out := slices.DeleteFunc(v.respondersByID(), func(p Peer) bool {
		return !p.Trusted || !p.Node.Empty || !slices.Contains(p.Node.Peers, v.Self.ID)
	})
	out = append(out, Peer{Address: v.Self.Address, Node: v.Self, Trusted: true})
	slices.SortFunc(out, func(a, b Peer) int { return cmp.Compare(a.Node.ID, b.Node.ID) })
	return out
}

// InitialMembers returns enough partners that all reach each other, ascending by ID; nil if there are
// too few. Of several such sets it picks the one with the lowest IDs. So all nodes of the lowest
// set agree on who founds, whichever other links are cut.
func (v View) InitialMembers() []Peer { return v.extend(nil, v.Candidates()) }

// extend completes a set of founders from candidates, each of which reaches all that are chosen.
func (v View) extend(chosen, candidates []Peer) []Peer {
	if !v.isEnough(len(chosen) + len(candidates)) {
		return nil
	}
	if len(candidates) == 0 {
		return chosen
	}
	next, rest := candidates[0], candidates[1:]
	reached := slices.DeleteFunc(slices.Clone(rest), func(p Peer) bool {
		return !slices.Contains(p.Node.Peers, next.Node.ID) || !slices.Contains(next.Node.Peers, p.Node.ID)
	})
	if all := v.extend(append(chosen, next), reached); all != nil || len(reached) == len(rest) {
		return all // leaving out a node that reaches all candidates cannot help
	}
	return v.extend(chosen, rest)
}

// isEnough reports whether so many nodes may found the cluster.
func (v View) isEnough(some int) bool {
	return some >= v.ExpectedSize() || v.Expect == 0 && IsEnough(some, v.ExpectedSize())
}
