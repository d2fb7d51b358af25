package lifecycle

import (
	"cmp"
	"slices"
)

// IsEnough reports whether a cluster may be bootstrapped when only some of its nodes are available.
// It may if the missing nodes are fewer than a quorum of the available nodes. For example, two of
// three nodes are enough, but three of five are not.
func IsEnough(available, total int) bool { return total-available < available/2+1 }

// ExpectedSize returns the number of nodes that the cluster should have.
func (v View) ExpectedSize() int {
	if v.Expect > 0 {
		return v.Expect
	}
	return len(responders(v.Peers)) + v.countUnreachable() + 1
}

func (v View) countUnreachable() (n int) {
	for _, p := range v.Peers {
		if p.Node.ID == "" {
			n++
		}
	}
	return n
}

// Candidates returns this node and the peers that it can bootstrap a cluster with, ordered by ID.
func (v View) Candidates() []Peer {
	out := slices.DeleteFunc(responders(v.Peers), func(p Peer) bool {
		return !p.Trusted || !p.Node.Empty || !slices.Contains(p.Node.Peers, v.Self.ID)
	})
	out = append(out, v.selfAsPeer())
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
