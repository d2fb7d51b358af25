package bootstrap

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Node is a node's description of itself, in response to a discovery request.
type Node struct {
	ID model.NodeID `json:"id"`
	// Name is the node's display name.
	Name string `json:"name,omitempty"`
	// Address is the node's advertised Raft address.
	Address string `json:"address"`
	// Cluster is the cluster that the node is a member of, if any.
	Cluster model.ClusterID `json:"cluster,omitempty"`
	// Members is the number of members of Cluster.
	Members int `json:"members,omitempty"`
	// Origins lists the clusters from whose state Cluster began, directly or through each other.
	Origins []model.ClusterID `json:"origins,omitempty"`
	// Empty is set if the node has no Raft log, so that it can bootstrap a cluster.
	Empty bool `json:"empty,omitempty"`
	// Peers lists the node's own ID and the IDs of those configured peers that responded to it. It
	// is nil before the node's first poll.
	Peers []model.NodeID `json:"peers,omitempty"`
	// Commands is the newest command version that the node supports.
	Commands uint32 `json:"commands,omitempty"`
	// Recovery is the node's autorecover.Report. It is empty unless automatic recovery is enabled.
	Recovery json.RawMessage `json:"recovery,omitempty"`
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
	// RequiredProof describes the proof that peers must give. ProofAdvice tells the operator what
	// to do about a peer that fails to give it.
	RequiredProof, ProofAdvice string
	// Expect is the configured number of initial members. Zero means all peers and this node.
	Expect int
	// EnoughFor is how long Step.Enough has been true.
	EnoughFor time.Duration
}

// IsEnough reports whether a cluster may be bootstrapped when only some of its nodes are available.
// It may if the missing nodes are fewer than a quorum of the available nodes. For example, two of
// three nodes are enough, but three of five are not.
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
// ordered by ID. It returns nil if there is no such set. If there are several, it picks the set
// with the lowest IDs. All nodes of that set then agree on the proposer, no matter which other
// links are down.
func (v View) InitialMembers() []Peer { return v.extend(nil, v.Candidates()) }

// extend implements InitialMembers by backtracking. It adds candidates to the nodes chosen so far,
// and returns the completed set, or nil if too few nodes remain. Each candidate must already reach
// all chosen nodes.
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
		return all // if this candidate reaches all the others, leaving it out cannot help
	}
	return v.extend(chosen, rest)
}

// isEnough reports whether the given number of nodes is enough to bootstrap the cluster.
func (v View) isEnough(available int) bool {
	return available >= v.ExpectedSize() || v.Expect == 0 && IsEnough(available, v.ExpectedSize())
}
