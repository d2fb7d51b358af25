package autorecover

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tocsin/cluster/incarnation"
	"tocsin/fsm/model"
)

// Delay is how long a node must be without a quorum before it recovers its cluster.
const Delay = time.Minute

// Action is what a node without a quorum does next.
type Action int

// The actions.
const (
	// Wait changes nothing.
	Wait Action = iota
	// Lead makes the node the only voter of a new incarnation.
	Lead
	// Rejoin resets the node, so that it joins under a new ID.
	Rejoin
)

// Step is the result of View.Next.
type Step struct {
	Action Action
	// Reason explains the action, for the log. It is empty if the node waits and recovery is not due.
	Reason string
	// LastIndex is the end of the log that the decision is based on. A Lead step is void if the log
	// has grown since, because the node must then have found a leader.
	LastIndex uint64
}

// Next returns the next step of a node with view v.
func (v View) Next() Step {
	if !v.Self.Member && !v.StartedRemoved || v.Self.Quorum || v.Self.Cluster == "" {
		return Step{}
	}
	if slices.ContainsFunc(v.Others, func(r Report) bool { return r.Name == v.Self.Name }) {
		return Step{Reason: "another node has taken this node's name; stop this node"}
	}
	if v.StartedRemoved {
		return v.returnAfterRemoval()
	}
	if newer := slices.DeleteFunc(slices.Clone(v.Others), func(r Report) bool { return v.relationOf(r) != model.IncarnationNewer }); len(newer) > 0 {
		return v.rejoin(newer)
	}
	if v.WithoutQuorumFor < Delay {
		return Step{}
	}
	if reason := cmp.Or(v.checkResponders(), v.checkMembers(), v.checkAgreement()); reason != "" {
		return Step{Reason: reason}
	}
	if best := slices.MaxFunc(v.survivors(), compareLogs); best.ID != v.Self.ID {
		return Step{Reason: best.Name + " has the newest log, and must recover the cluster"}
	}
	return Step{Action: Lead, Reason: "all missing members were replaced or scaled away", LastIndex: v.Self.LastIndex}
}

// relationOf returns how another node's incarnation relates to this node's. A node that does not
// know its cluster yet counts as being in the same incarnation.
func (v View) relationOf(r Report) model.Relation {
	if r.Cluster == "" {
		return model.IncarnationSame
	}
	ours, ourErr := incarnation.DecodeHex(v.Self.Incarnation)
	theirs, theirErr := incarnation.DecodeHex(r.Incarnation)
	if r.Cluster != v.Self.Cluster || ourErr != nil || theirErr != nil {
		return model.IncarnationUnrelated
	}
	return ours.RelationOf(theirs)
}

// rejoin decides for a node that has found nodes of a newer incarnation. Their peers must resolve
// to this node. Otherwise this node has been replaced, and would displace its successor. This
// node's own lookups do not count, because a deleted pod still finds its name in its hosts file.
func (v View) rejoin(newer []Report) Step {
	for _, r := range newer {
		if !slices.Contains(r.PeerAddresses, v.Address) {
			return Step{Reason: fmt.Sprintf("the cluster was recovered without this node, and the peers of %s do not resolve to %s", r.Name, v.Address)}
		}
	}
	return Step{Action: Rejoin, Reason: "the cluster was recovered without this node"}
}

// returnAfterRemoval decides for a node that was removed, as a pod with a volume is if its StatefulSet
// is scaled down and up again. The members may not list it yet, because they restart only once it is
// ready. If they list it at another address, it has been replaced.
func (v View) returnAfterRemoval() Step {
	hasQuorum := func(r Report) bool { return r.Quorum && r.Cluster == v.Self.Cluster }
	listsAnother := func(r Report) bool {
		return lists(r.Peers, v.Self.Name) && !slices.Contains(r.PeerAddresses, v.Address)
	}
	if !slices.ContainsFunc(v.Others, hasQuorum) || slices.ContainsFunc(v.Others, listsAnother) {
		return Step{}
	}
	return Step{Action: Rejoin, Reason: "this node was removed, but its StatefulSet has started it again"}
}

// checkResponders returns the reason why a responding node rules out a recovery, or "".
func (v View) checkResponders() string {
	if len(v.Undecided) > 0 {
		return v.Undecided[0] + " has another configuration, or runs without --raft.auto-recover"
	}
	for _, r := range v.responders() {
		switch {
		case r.RaftDown:
			return r.Name + " is not running Raft"
		case r.HasLog() && v.relationOf(r) != model.IncarnationSame:
			return r.Name + " belongs to another cluster or incarnation"
		case r.Quorum:
			return r.Name + " has a quorum"
		}
	}
	return ""
}

// checkMembers returns the reason why the missing members do not justify a recovery, or "". Missing
// non-voters count too, because one of them may have the newest log and be recovering.
func (v View) checkMembers() string {
	voters, responding := 0, 0
	for _, m := range v.Members {
		responds := v.responds(m.ID)
		if !responds && !v.hasSuccessor(m) && !v.isPeerListComplete() {
			return cmp.Or(m.Name, string(m.ID)) + " does not respond, and no node has replaced it"
		}
		if m.Voter {
			voters++
		}
		if m.Voter && responds {
			responding++
		}
	}
	if responding > voters/2 || !v.Self.HasLog() {
		return "enough voters respond to elect a leader"
	}
	return ""
}

// hasSuccessor reports whether another node has taken the name of a missing member. The successor
// may already have joined. It cannot be a voter, because the leader removes the old member first.
func (v View) hasSuccessor(m Member) bool {
	return m.Name != "" && slices.ContainsFunc(v.Others, func(r Report) bool { return r.Name == m.Name && !v.isVoter(r.ID) })
}

// isSuccessor reports whether a responding node has taken the name of a missing member.
func (v View) isSuccessor(r Report) bool {
	return !v.isVoter(r.ID) && slices.ContainsFunc(v.Members, func(m Member) bool { return m.Name == r.Name && !v.responds(m.ID) })
}

// isPeerListComplete reports whether the current --cluster.peer list names exactly the responding
// nodes, so that any other member must have been scaled away.
//
// A survivor may still run with an outdated list. Only the lists of new nodes, and lists that have
// become shorter since the quorum was lost, are known to be current. A successor counts as new even
// if it has a log, because a leader can add it in the moment before it steps down. The comparison
// uses names, because DNS may omit a node that is merely unreachable.
func (v View) isPeerListComplete() bool {
	responders, known := v.responders(), false
	var names []string
	for _, r := range responders {
		names = append(names, r.Name)
	}
	for _, witness := range responders {
		if witness.HasLog() && !witness.FewerPeers && !v.isSuccessor(witness) {
			continue
		}
		if !NamesExactly(witness.Peers, names) {
			return false
		}
		known = true
	}
	return known
}

// NamesExactly reports whether each value of --cluster.peer refers to one of the named nodes, and
// each node is referred to.
func NamesExactly(peers, names []string) bool {
	for _, peer := range peers {
		if !slices.ContainsFunc(names, func(name string) bool { return namesNode(peer, name) }) {
			return false
		}
	}
	return !slices.ContainsFunc(names, func(name string) bool { return !lists(peers, name) })
}

// lists reports whether one of peers refers to the named node.
func lists(peers []string, name string) bool {
	return slices.ContainsFunc(peers, func(peer string) bool { return namesNode(peer, name) })
}

// checkAgreement returns a reason to wait unless all responders see the same survivors. Otherwise
// two survivors might both recover, or this node might be a deleted pod that no name resolves to.
func (v View) checkAgreement() string {
	var want []model.NodeID
	for _, r := range v.survivors() {
		want = append(want, r.ID)
	}
	slices.Sort(want)
	for _, r := range v.Others {
		seen := slices.Clone(r.Survivors)
		if r.HasLog() {
			seen = append(seen, r.ID)
		}
		if slices.Sort(seen); !slices.Equal(seen, want) {
			return r.Name + " does not reach the same members as this node"
		}
	}
	return ""
}
