// Package bootstrap decides what a node does that has no cluster yet: join one, found
// one with its peers, or wait. It owns that rule and the form in which nodes tell each
// other who they are meanwhile. It must not know how they are asked, what proves that a
// peer may be trusted, or how Raft is started: it is given answers and returns the next
// step, and it has no clock.
//
// What holds:
//
//   - Nobody founds while a peer has a cluster, or may have one that differs in who is
//     to found it: a peer that is not given this node stops the founding.
//   - From one list of peers never two clusters with a quorum arise, as long as the
//     disks are kept. A founder can die after it has written who the voters are; then
//     others found without it. A node belongs to the founding that it took part in last:
//     it has that one's certificate, and gives no vote to another. So an earlier attempt
//     can only come back to life with nodes that were left out of the later one, and these
//     are fewer than a quorum (see Enough). That is why two of three nodes found a cluster
//     without the third, and why three of five do not.
//   - A node whose log has an entry of a leader takes part in no other founding, because that
//     entry may be committed. A log with only the list of voters binds nobody.
package bootstrap

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/fsm/model"
)

// Step is what a node without a cluster does next.
type Step struct {
	// Join are members of a cluster to join at.
	Join []Peer
	// Bootstrap are the voters of a new cluster, this node first: it is to found it.
	Bootstrap []Peer
	// Wait is what the node waits for, in words; "" if it has something to do. Advice is
	// what a person can do about it, "" if there is no more to say than that the peers
	// have to be there.
	Wait, Advice string
	// Enough: there are enough to found without the rest, after some patience.
	Enough bool
}

// Next is the next step of a node that sees v.
func (v View) Next() Step {
	if members := v.members(); len(members) > 0 {
		return Step{Join: members}
	}
	if !v.Self.Empty {
		return Step{Wait: "a peer that has a cluster; this node may not found one" + v.describeMissing()}
	}
	if p, ok := v.findOneSidedPeer(); ok {
		return Step{Wait: p.Address + ", which finds this node behind none of its own peers", Advice: v.adviseAddPeer(p.Address)}
	}
	candidates, initial, all := v.Candidates(), v.InitialMembers(), v.ExpectedSize()
	step := Step{Enough: initial != nil}
	switch {
	case !step.Enough && v.isEnough(len(candidates)):
		step.Wait = fmt.Sprintf("its peers to reach each other: %d of %d nodes are there%s", len(candidates), all, v.describeMissing())
		step.Advice = "name all nodes with --cluster.peer on each of them, and open that port between them"
	case !step.Enough:
		step.Wait, step.Advice = fmt.Sprintf("more nodes: %d of %d nodes are there%s", len(candidates), all, v.describeMissing()), v.adviseOnUntrusted()
	case all == 1 && v.Expect == 0 && v.EnoughFor < AloneDelay:
		step.Wait = "other nodes: its peers lead to this node only"
	case len(initial) < all && v.EnoughFor < GraceDelay:
		step.Wait = fmt.Sprintf("the missing nodes, for %v at most before the cluster is founded without them: %d of %d nodes are there%s", GraceDelay, len(initial), all, v.describeMissing())
	case initial[0].Node.ID != v.Self.ID:
		step.Wait = fmt.Sprintf("%s, which has the lowest ID, to found the cluster", initial[0].Address)
	default:
		step.Bootstrap = initial[:min(len(initial), all)]
	}
	return step
}

// findOneSidedPeer is a trusted peer that could found a cluster, but does not know this node
// although it knows its own peers.
func (v View) findOneSidedPeer() (Peer, bool) {
	if v.Expect > 0 {
		return Peer{}, false
	}
	for _, p := range v.respondersByID() {
		if p.Trusted && p.Node.Empty && p.Node.Peers != nil && !slices.Contains(p.Node.Peers, v.Self.ID) {
			return p, true
		}
	}
	return Peer{}, false
}

// rootCause is the last reason that an error names.
func rootCause(err error) string {
	if err == nil {
		return ""
	}
	for next := errors.Unwrap(err); next != nil; next = errors.Unwrap(err) {
		err = next
	}
	return " (" + err.Error() + ")"
}

// untrustedPeers are the peers that have shown nothing. apart are those of them that find this node
// behind none of their own peers: they may have the same to show, and do not show it to a node
// that they were not given.
func (v View) untrustedPeers() (unproven, unaware []string) {
	for _, p := range v.Peers {
		switch {
		case p.Node.ID == "" || p.Trusted:
		case p.Node.Peers != nil && !slices.Contains(p.Node.Peers, v.Self.ID):
			unaware = append(unaware, p.Address)
		default:
			unproven = append(unproven, p.Address)
		}
	}
	return unproven, unaware
}

// describeMissing names the peers that keep this node waiting, and why.
func (v View) describeMissing() string {
	var unreachable []string
	for _, p := range v.Peers {
		if p.Node.ID == "" {
			unreachable = append(unreachable, p.Address+rootCause(p.Err))
		}
	}
	unproven, unaware := v.untrustedPeers()
	var out string
	for _, group := range []struct {
		what string
		who  []string
	}{
		{"no answer from ", unreachable},
		{"not given this node's address: ", unaware},
		{"not shown to have " + v.RequiredProof + ": ", unproven},
	} {
		if len(group.who) > 0 {
			out += "; " + group.what + strings.Join(group.who, ", ")
		}
	}
	return out
}

// adviseOnUntrusted is what to do about strangers.
func (v View) adviseOnUntrusted() string {
	switch unproven, unaware := v.untrustedPeers(); {
	case len(unaware) > 0:
		return v.adviseAddPeer(strings.Join(unaware, " and "))
	case len(unproven) > 0:
		return v.ProofAdvice
	default:
		return ""
	}
}

// adviseAddPeer is how others get to know this node.
func (v View) adviseAddPeer(others string) string {
	return fmt.Sprintf("start %s with --cluster.peer=%s, too, or open that port to it", others, v.Self.Address)
}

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

const (
	// GraceDelay is how long enough founders wait for the rest.
	GraceDelay = 10 * time.Second
	// AloneDelay is how long a node whose peers are only itself waits for the
	// name to lead to others as well.
	AloneDelay = time.Minute
)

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

// ErrNotReady says that a founder has not heard of the others so far. The next try will do.
var ErrNotReady = errors.New("this node does not see all of the founders yet")

// Proposal is the list of nodes that found a cluster.
type Proposal struct {
	Cluster model.ClusterID `json:"cluster"`
	Voters  []Voter         `json:"voters"` // ascending by ID; the first asks the others
}

// Voter is one of them, with the address of its port between nodes.
type Voter struct {
	ID      model.NodeID `json:"id"`
	Address string       `json:"address"`
}
