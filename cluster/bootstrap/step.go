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
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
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

const (
	// GraceDelay is how long enough founders wait for the rest.
	GraceDelay = 10 * time.Second
	// AloneDelay is how long a node whose peers are only itself waits for the
	// name to lead to others as well.
	AloneDelay = time.Minute
)
