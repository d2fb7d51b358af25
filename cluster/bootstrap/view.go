package bootstrap

import (
	"cmp"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Node is a node's description of itself, in response to a discovery request.
type Node struct {
	ID model.NodeID `json:"id"`
	// Address is the node's advertised Raft address.
	Address string `json:"address"`
	// Cluster is the cluster that the node is a member of, if any.
	Cluster model.ClusterID `json:"cluster,omitempty"`
	// Empty is set if the node has no Raft log, so that it can bootstrap a cluster.
	Empty bool `json:"empty,omitempty"`
	// Peers lists the node's own ID and the IDs of those configured peers that responded to it. It
	// is nil before the node's first poll.
	Peers []model.NodeID `json:"peers,omitempty"`
	// Commands is the newest command version that the node supports.
	Commands uint32 `json:"commands,omitempty"`
}

// Peer is the result of querying one configured peer address.
type Peer struct {
	// Address is the resolved address, or the configured name if it did not resolve.
	Address string
	// Node is the response. If there was none, its ID is empty and Err may hold the reason.
	Node Node
	Err  error
	// Trusted is set if the peer proved that it has the same configuration or token, or if there is
	// nothing to prove.
	Trusted bool
}

// View holds everything that a node without a cluster knows about its peers.
type View struct {
	Self Node
	// Peers excludes this node's own addresses.
	Peers []Peer
	// RequiredProof describes the proof that peers must give, and ProofAdvice is the advice if they
	// do not.
	RequiredProof, ProofAdvice string
	// Expect is the configured number of initial members. Zero means all peers and this node.
	Expect int
	// EnoughFor is how long Step.Enough has been true.
	EnoughFor time.Duration
}

// IsEnough reports whether the available nodes, out of the total, may bootstrap a cluster without
// the missing nodes. They may if the missing nodes are fewer than a quorum of that cluster.
func IsEnough(available, total int) bool { return total-available < available/2+1 }

// ExpectedSize returns the number of nodes that the cluster should have.
func (v View) ExpectedSize() int {
	if v.Expect > 0 {
		return v.Expect
	}
	return len(v.respondersByID()) + v.countUnreachable() + 1
}

// respondersByID returns the peers that responded, ordered by ID. A node with two addresses appears
// once.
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

// members returns the peers that have a cluster.
func (v View) members() []Peer {
	return slices.DeleteFunc(v.respondersByID(), func(p Peer) bool { return p.Node.Cluster == "" })
}

// Candidates returns this node and the peers that it can bootstrap a cluster with, ordered by ID.
func (v View) Candidates() []Peer {
	out := slices.DeleteFunc(v.respondersByID(), func(p Peer) bool {
		return !p.Trusted || !p.Node.Empty || !slices.Contains(p.Node.Peers, v.Self.ID)
	})
	out = append(out, Peer{Address: v.Self.Address, Node: v.Self, Trusted: true})
	slices.SortFunc(out, func(a, b Peer) int { return cmp.Compare(a.Node.ID, b.Node.ID) })
	return out
}

// InitialMembers returns a set of candidates that all reach each other and are enough to bootstrap,
// ordered by ID. It returns nil if there is no such set. Among several such sets it picks the one
// with the lowest IDs, so that all nodes of that set agree on the proposer, no matter which other
// links are down.
func (v View) InitialMembers() []Peer { return v.extend(nil, v.Candidates()) }

// extend adds candidates to the chosen nodes until they form a result for InitialMembers, and
// returns nil if that is impossible. Each candidate must reach all chosen nodes.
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

// isEnough reports whether the given number of nodes is enough to bootstrap the cluster.
func (v View) isEnough(available int) bool {
	return available >= v.ExpectedSize() || v.Expect == 0 && IsEnough(available, v.ExpectedSize())
}
