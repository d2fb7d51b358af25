package lifecycle

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// The rules for a bootstrap guarantee that:
//
//   - A node bootstraps only if none of its peers has a cluster. Each peer that could bootstrap must
//     also list the node as its own peer, or else the two might choose different initial members.
//   - One list of peers never yields two clusters with a quorum, as long as no disk is lost. If an
//     initial member crashes after writing the voter list, the remaining nodes bootstrap without it.
//     A node belongs to the last bootstrap that it took part in: it has that cluster's key and votes
//     only in that cluster. Only the nodes left out of the later attempt could thus revive the
//     earlier attempt, and they are fewer than its quorum (see IsEnough). This is why two of three
//     nodes may bootstrap a cluster, but three of five may not.
//   - Once a node's log has an entry from a leader, the node stays in that cluster, because the entry
//     may be committed. While its log has only the voter list, it may take part in another bootstrap.

// bootstrap decides for a node that has found no cluster to join.
func (v View) bootstrap() Step {
	if !v.Self.Empty {
		return wait("a peer that has a cluster, because this node may not bootstrap one"+v.describeMissing(), "")
	}
	if p, ok := v.findOneSidedPeer(); ok {
		return wait(p.Address+", which does not have this node among its peers", v.adviseAddPeer(p.Address))
	}
	candidates := v.Candidates()
	initial := v.InitialMembers()
	expected := v.ExpectedSize()
	step := Step{Action: Wait, Enough: initial != nil}
	switch {
	case !step.Enough && len(v.clones()) > 0:
		step.Reason = "nodes with IDs of their own" + v.describeMissing()
		step.Advice = "on all of these machines but one, stop Tocsin, empty its data directory, and start it again"
	case !step.Enough && v.isEnough(len(candidates)):
		step.Reason = fmt.Sprintf("its peers to reach each other: %d of %d nodes are available%s", len(candidates), expected, v.describeMissing())
		step.Advice = "list all nodes with --cluster.peer on each node, and open the cluster port between them"
	case !step.Enough:
		step.Reason = fmt.Sprintf("more nodes: %d of %d nodes are available%s", len(candidates), expected, v.describeMissing())
		step.Advice = v.adviseOnUntrusted()
	case expected == 1 && v.Expect == 0 && v.EnoughFor < AloneDelay:
		step.Reason = "other nodes: its peers resolve only to this node"
	case len(initial) < expected && v.EnoughFor < GraceDelay:
		step.Reason = fmt.Sprintf("the missing nodes, for at most %v before bootstrapping without them: %d of %d nodes are available%s",
			GraceDelay, len(initial), expected, v.describeMissing())
	case initial[0].Node.ID != v.Self.ID:
		step.Reason = fmt.Sprintf("%s, which has the lowest ID, to bootstrap the cluster%s", initial[0].Address, v.DescribeForwarded())
	default:
		step.Action, step.Peers = Bootstrap, initial[:min(len(initial), expected)]
	}
	return step
}

// findOneSidedPeer returns a peer that this node lists, but that does not list this node. It
// considers only trusted peers that could bootstrap a cluster and have completed a poll.
func (v View) findOneSidedPeer() (Peer, bool) {
	if v.Expect > 0 {
		return Peer{}, false
	}
	for _, p := range responders(v.Peers) {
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

// untrustedPeers returns the addresses of the peers that responded without a proof, in three groups.
// The "unaware" peers do not list this node as a peer. They may well have the same secrets, because
// a node sends proofs only to its configured peers. So may the "refusing" peers, which list this node,
// but not at the address that it advertises. All other peers without a proof are "unproven".
func (v View) untrustedPeers() (unproven, unaware, refusing []string) {
	for _, p := range v.Peers {
		switch {
		case p.Node.ID == "" || p.Trusted:
		case p.Node.Peers != nil && !slices.Contains(p.Node.Peers, v.Self.ID):
			unaware = append(unaware, p.Address)
		case p.Node.RefusesAddress:
			refusing = append(refusing, p.Address)
		default:
			unproven = append(unproven, p.Address)
		}
	}
	return unproven, unaware, refusing
}

// DescribeForwarded lists the peers that advertise an address that this node does not list, as they do
// behind a service address or a published port. Secrets do not admit them. The result is a suffix for
// a Step's Reason, or "".
func (v View) DescribeForwarded() string {
	var forwarded []string
	for _, p := range responders(v.Peers) {
		advertised, err := netip.ParseAddrPort(p.Node.Address) // the text is untrusted
		isListed := slices.ContainsFunc(v.Peers, func(other Peer) bool { return other.Address == p.Node.Address })
		if err == nil && advertised.Addr().Zone() == "" && !isListed {
			forwarded = append(forwarded, p.Address+" advertises "+p.Node.Address)
		}
	}
	return describeGroup("--cluster.advertise-address differs from --cluster.peer: ", forwarded)
}

// clones returns the addresses of the peers that have this node's ID.
func (v View) clones() (addresses []string) {
	for _, p := range v.Peers {
		if p.IsClone {
			addresses = append(addresses, p.Address)
		}
	}
	return addresses
}

// describeMissing lists the peers that keep this node waiting, with the reasons.
func (v View) describeMissing() string {
	unproven, unaware, refusing := v.untrustedPeers()
	return describeUnreachable(v.Peers) +
		describeGroup("clones, with a copy of this node's data directory: ", v.clones()) +
		describeGroup("not configured with this node's address: ", unaware) +
		describeGroup("this node advertises "+v.Self.Address+", but is not reached there, or is listed at another address by ", refusing) +
		v.DescribeForwarded() +
		describeGroup("no proof of "+v.RequiredProof+": ", unproven)
}

// describeUnreachable lists the peers that did not respond, with the reasons.
func describeUnreachable(peers []Peer) string {
	var unreachable []string
	for _, p := range peers {
		if p.Node.ID == "" && !p.IsClone {
			unreachable = append(unreachable, p.Address+rootCause(p.Err))
		}
	}
	return describeGroup("no response from ", unreachable)
}

func describeGroup(label string, addresses []string) string {
	if len(addresses) == 0 {
		return ""
	}
	return "; " + label + strings.Join(addresses, ", ")
}

// adviseOnUntrusted returns advice about untrusted peers, or "" if there are none.
func (v View) adviseOnUntrusted() string {
	switch unproven, unaware, refusing := v.untrustedPeers(); {
	case len(unaware) > 0:
		return v.adviseAddPeer(strings.Join(unaware, " and "))
	case len(refusing) > 0:
		return "start each node with --cluster.advertise-address set to the address that the others list in --cluster.peer"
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
