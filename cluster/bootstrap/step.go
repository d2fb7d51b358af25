package bootstrap

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Step is the next action of a node without a cluster. Exactly one of Join, Bootstrap and Wait is
// set.
type Step struct {
	// Join lists the members of an existing cluster. This node should send its join request to
	// them.
	Join []Peer
	// Bootstrap lists the voters of the cluster that this node should propose, with this node
	// first.
	Bootstrap []Peer
	// Wait completes the sentence "the node is waiting for …". Advice is for the operator, and may
	// be empty.
	Wait, Advice string
	// Enough is set if enough nodes are available to bootstrap. If some are missing, the bootstrap
	// still waits for GraceDelay.
	Enough bool
}

// Next returns the next step of a node with view v.
func (v View) Next() Step {
	if members := v.members(); len(members) > 0 {
		return Step{Join: members}
	}
	if !v.Self.Empty {
		return Step{Wait: "a peer that has a cluster, because this node may not bootstrap one" + v.describeMissing()}
	}
	if p, ok := v.findOneSidedPeer(); ok {
		return Step{Wait: p.Address + ", which does not have this node among its peers", Advice: v.adviseAddPeer(p.Address)}
	}
	candidates, initial, expected := v.Candidates(), v.InitialMembers(), v.ExpectedSize()
	step := Step{Enough: initial != nil}
	switch {
	case !step.Enough && v.isEnough(len(candidates)):
		step.Wait = fmt.Sprintf("its peers to reach each other: %d of %d nodes are available%s", len(candidates), expected, v.describeMissing())
		step.Advice = "list all nodes with --cluster.peer on each node, and open the cluster port between them"
	case !step.Enough:
		step.Wait, step.Advice = fmt.Sprintf("more nodes: %d of %d nodes are available%s", len(candidates), expected, v.describeMissing()), v.adviseOnUntrusted()
	case expected == 1 && v.Expect == 0 && v.EnoughFor < AloneDelay:
		step.Wait = "other nodes: its peers resolve only to this node"
	case len(initial) < expected && v.EnoughFor < GraceDelay:
		step.Wait = fmt.Sprintf("the missing nodes, for at most %v before bootstrapping without them: %d of %d nodes are available%s", GraceDelay, len(initial), expected, v.describeMissing())
	case initial[0].Node.ID != v.Self.ID:
		step.Wait = fmt.Sprintf("%s, which has the lowest ID, to bootstrap the cluster", initial[0].Address)
	default:
		step.Bootstrap = initial[:min(len(initial), expected)]
	}
	return step
}

// findOneSidedPeer returns a peer that this node lists, but that does not list this node. It
// considers only trusted peers that could bootstrap a cluster and have completed a poll.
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

// rootCause formats the innermost error of err as a parenthesized suffix.
func rootCause(err error) string {
	if err == nil {
		return ""
	}
	for next := errors.Unwrap(err); next != nil; next = errors.Unwrap(err) {
		err = next
	}
	return " (" + err.Error() + ")"
}

// untrustedPeers returns the addresses of the peers that responded without a proof, in two groups.
// The "unaware" peers do not list this node as a peer. They may well have the same secrets, because
// a node sends proofs only to its configured peers. All other peers without a proof are "unproven".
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

// describeMissing lists the peers that keep this node waiting, with the reasons.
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
		label     string
		addresses []string
	}{
		{"no response from ", unreachable},
		{"not configured with this node's address: ", unaware},
		{"no proof of " + v.RequiredProof + ": ", unproven},
	} {
		if len(group.addresses) > 0 {
			out += "; " + group.label + strings.Join(group.addresses, ", ")
		}
	}
	return out
}

// adviseOnUntrusted returns advice about untrusted peers, or "" if there are none.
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

// adviseAddPeer returns advice on how to make other nodes aware of this node.
func (v View) adviseAddPeer(addresses string) string {
	return fmt.Sprintf("add --cluster.peer=%s on %s, or open the cluster port between them", v.Self.Address, addresses)
}

const (
	// GraceDelay is how long a bootstrap waits for the missing nodes once enough nodes are
	// available.
	GraceDelay = 10 * time.Second
	// AloneDelay is how long a node waits before it bootstraps alone, if its peer names resolve
	// only to itself. Meanwhile the names may start to resolve to other nodes too.
	AloneDelay = time.Minute
)
