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
	// Found are the voters of a new cluster, this node first: it is to found it.
	Found []Peer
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
		return Step{Wait: "a peer that has a cluster; this node may not found one" + v.missing()}
	}
	if p, ok := v.oneSided(); ok {
		return Step{Wait: p.At + ", which finds this node behind none of its own peers", Advice: v.name(p.At)}
	}
	partners, founders, all := v.Partners(), v.Founders(), v.Count()
	step := Step{Enough: founders != nil}
	switch {
	case !step.Enough && v.enough(len(partners)):
		step.Wait = fmt.Sprintf("its peers to reach each other: %d of %d nodes are there%s", len(partners), all, v.missing())
		step.Advice = "name all nodes with --cluster.peer on each of them, and open that port between them"
	case !step.Enough:
		step.Wait, step.Advice = fmt.Sprintf("more nodes: %d of %d nodes are there%s", len(partners), all, v.missing()), v.advice()
	case all == 1 && v.Expect == 0 && v.Ready < AlonePatience:
		step.Wait = "other nodes: its peers lead to this node only"
	case len(founders) < all && v.Ready < Patience:
		step.Wait = fmt.Sprintf("the missing nodes, for %v at most before the cluster is founded without them: %d of %d nodes are there%s", Patience, len(founders), all, v.missing())
	case founders[0].Node.ID != v.Self.ID:
		step.Wait = fmt.Sprintf("%s, which has the lowest ID, to found the cluster", founders[0].At)
	default:
		step.Found = founders[:min(len(founders), all)]
	}
	return step
}

// oneSided is a trusted peer that could found a cluster, but does not know this node
// although it knows its own peers.
func (v View) oneSided() (Peer, bool) {
	if v.Expect > 0 {
		return Peer{}, false
	}
	for _, p := range v.byID() {
		if p.Trusted && p.Node.Empty && p.Node.Peers != nil && !slices.Contains(p.Node.Peers, v.Self.ID) {
			return p, true
		}
	}
	return Peer{}, false
}

// because is the last reason that an error names.
func because(err error) string {
	if err == nil {
		return ""
	}
	for next := errors.Unwrap(err); next != nil; next = errors.Unwrap(err) {
		err = next
	}
	return " (" + err.Error() + ")"
}

// strangers are the peers that have shown nothing. apart are those of them that find this node
// behind none of their own peers: they may have the same to show, and do not show it to a node
// that they were not given.
func (v View) strangers() (strange, apart []string) {
	for _, p := range v.Peers {
		switch {
		case p.Node.ID == "" || p.Trusted:
		case p.Node.Peers != nil && !slices.Contains(p.Node.Peers, v.Self.ID):
			apart = append(apart, p.At)
		default:
			strange = append(strange, p.At)
		}
	}
	return strange, apart
}

// missing names the peers that keep this node waiting, and why.
func (v View) missing() string {
	var silent []string
	for _, p := range v.Peers {
		if p.Node.ID == "" {
			silent = append(silent, p.At+because(p.Err))
		}
	}
	strange, apart := v.strangers()
	var out string
	for _, one := range []struct {
		what string
		who  []string
	}{
		{"no answer from ", silent},
		{"not given this node's address: ", apart},
		{"not shown to have " + v.Proof + ": ", strange},
	} {
		if len(one.who) > 0 {
			out += "; " + one.what + strings.Join(one.who, ", ")
		}
	}
	return out
}

// advice is what to do about strangers.
func (v View) advice() string {
	switch strange, apart := v.strangers(); {
	case len(apart) > 0:
		return v.name(strings.Join(apart, " and "))
	case len(strange) > 0:
		return v.Prove
	default:
		return ""
	}
}

// name is how others get to know this node.
func (v View) name(others string) string {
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
	// At is the address, or the name where it has none.
	At string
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
	// Proof is what peers have to show, in words, and Prove what to do where they have not.
	Proof, Prove string
	// Expect is how many nodes are to found the cluster, if somebody said so; 0: all
	// peers and this node.
	Expect int
	// Ready is for how long there have been enough to found (see Step.Enough).
	Ready time.Duration
}

const (
	// Patience is how long enough founders wait for the rest.
	Patience = 10 * time.Second
	// AlonePatience is how long a node whose peers are only itself waits for the
	// name to lead to others as well.
	AlonePatience = time.Minute
)

// Enough reports whether some of all nodes may found a cluster without the rest: if the
// rest is fewer than a quorum of such a cluster.
func Enough(some, all int) bool { return all-some < some/2+1 }

// Count is how many nodes there are to be.
func (v View) Count() int {
	if v.Expect > 0 {
		return v.Expect
	}
	return len(v.byID()) + v.silent() + 1
}

// byID has the answers, each node once: two addresses may lead to the same.
func (v View) byID() []Peer {
	out := slices.DeleteFunc(slices.Clone(v.Peers), func(p Peer) bool { return p.Node.ID == "" })
	slices.SortStableFunc(out, func(a, b Peer) int { return cmp.Compare(a.Node.ID, b.Node.ID) })
	return slices.CompactFunc(out, func(a, b Peer) bool { return a.Node.ID == b.Node.ID })
}

func (v View) silent() (n int) {
	for _, p := range v.Peers {
		if p.Node.ID == "" {
			n++
		}
	}
	return n
}

// members are the peers that have a cluster.
func (v View) members() []Peer {
	return slices.DeleteFunc(v.byID(), func(p Peer) bool { return p.Node.Cluster == "" })
}

// Partners are the nodes that this one can found a cluster with, itself included,
// ascending by ID.
func (v View) Partners() []Peer {
	out := slices.DeleteFunc(v.byID(), func(p Peer) bool {
		return !p.Trusted || !p.Node.Empty || !slices.Contains(p.Node.Peers, v.Self.ID)
	})
	out = append(out, Peer{At: v.Self.Address, Node: v.Self, Trusted: true})
	slices.SortFunc(out, func(a, b Peer) int { return cmp.Compare(a.Node.ID, b.Node.ID) })
	return out
}

// Founders returns enough partners that all reach each other, ascending by ID; nil if there are
// too few. Of several such sets it picks the one with the lowest IDs. So all nodes of the lowest
// set agree on who founds, whichever other links are cut.
func (v View) Founders() []Peer { return v.extend(nil, v.Partners()) }

// extend completes a set of founders from candidates, each of which reaches all that are chosen.
func (v View) extend(chosen, candidates []Peer) []Peer {
	if !v.enough(len(chosen) + len(candidates)) {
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

// enough reports whether so many nodes may found the cluster.
func (v View) enough(some int) bool {
	return some >= v.Count() || v.Expect == 0 && Enough(some, v.Count())
}

// ErrNotYet says that a founder has not heard of the others so far. The next try will do.
var ErrNotYet = errors.New("this node does not see all of the founders yet")

// Founders is the list of nodes that found a cluster.
type Founders struct {
	Cluster model.ClusterID `json:"cluster"`
	Voters  []Founder       `json:"voters"` // ascending by ID; the first asks the others
}

// Founder is one of them, with the address of its port between nodes.
type Founder struct {
	ID      model.NodeID `json:"id"`
	Address string       `json:"address"`
}
