package lifecycle

import (
	"cmp"
	"slices"

	"tocsin/fsm/model"
)

// fork decides whether a node without a quorum recovers its cluster. Only the responses of other
// pods count as evidence. A node that does not respond, or a name that does not resolve, proves
// nothing, because a partition looks the same.
func (v View) fork() Step {
	if !v.Auto || v.Self.Pod == nil || v.Cluster == "" || v.WithoutQuorumFor < GiveUpDelay {
		return wait("a quorum", "")
	}
	if reason := cmp.Or(v.checkResponders(), v.checkServers(), v.checkAgreement(), v.checkNewestLog()); reason != "" {
		return wait("a quorum; it does not recover the cluster automatically, because "+reason, "see `tocsin help recover`")
	}
	return Step{Action: Fork, Reason: "all missing members were replaced or scaled away", LastIndex: v.Self.Pod.LastIndex}
}

// checkResponders returns the reason why a responding node rules out a recovery, or "".
func (v View) checkResponders() string {
	for _, p := range v.currentPeers() {
		switch n := p.Node; {
		case !isPod(p):
			return p.Address + " has another configuration, or runs without --raft.auto-recover"
		case n.Name == v.Self.Name:
			return "another node has taken this node's name"
		case n.Pod.RaftDown:
			return n.Name + " is not running Raft"
		case n.Quorum:
			return n.Name + " has a quorum"
		case v.yieldsTo(n):
			return n.Name + " belongs to another cluster, which must recover first"
		}
	}
	return ""
}

// yieldsTo reports whether n is a member of another cluster without a quorum that takes precedence
// over this node's. The cluster that began from the other does, or else the one with the lower ID.
func (v View) yieldsTo(n Node) bool {
	return n.Cluster != "" && !v.Self.descendsFrom(n.Cluster) && (n.descendsFrom(v.Cluster) || n.Cluster < v.Cluster)
}

// checkServers returns the reason why the missing members do not justify a recovery, or "". Missing
// non-voters count too, because one of them may have the newest log and be recovering.
func (v View) checkServers() string {
	voters, responding := 0, 0
	for _, s := range v.Servers {
		responds := v.responds(s.ID)
		if !responds && !v.hasSuccessor(s) && !v.isPeerListComplete() {
			return cmp.Or(s.Name, string(s.ID)) + " does not respond, and no node has replaced it"
		}
		if s.Voter {
			voters++
		}
		if s.Voter && responds {
			responding++
		}
	}
	if responding > voters/2 || !v.Self.Pod.hasLog() {
		return "enough voters respond to elect a leader"
	}
	return ""
}

func (v View) responds(id model.NodeID) bool {
	return slices.ContainsFunc(v.allPods(), func(n Node) bool { return n.ID == id })
}

func (v View) isVoter(id model.NodeID) bool {
	return slices.ContainsFunc(v.Servers, func(s Server) bool { return s.ID == id && s.Voter })
}

// hasSuccessor reports whether another node has taken the name of a missing member. The successor
// may already have joined. It cannot be a voter, because the leader removes the old member first.
func (v View) hasSuccessor(s Server) bool {
	return s.Name != "" && slices.ContainsFunc(v.allPods(), func(n Node) bool { return n.Name == s.Name && !v.isVoter(n.ID) })
}

// isSuccessor reports whether a responding node has taken the name of a missing member.
func (v View) isSuccessor(n Node) bool {
	return !v.isVoter(n.ID) && slices.ContainsFunc(v.Servers, func(s Server) bool { return s.Name == n.Name && !v.responds(s.ID) })
}

// isPeerListComplete reports whether the current --cluster.peer list names exactly the responding
// nodes, so that any other member must have been scaled away.
//
// A survivor may still run with an outdated list. Only the lists of new nodes, and lists that have
// become shorter since the quorum was lost, are known to be current. A successor counts as new even
// if it has a log, because a leader can add it in the moment before it steps down. The comparison
// uses names, because DNS may omit a node that is merely unreachable.
func (v View) isPeerListComplete() bool {
	pods, known := v.allPods(), false
	var names []string
	for _, n := range pods {
		names = append(names, n.Name)
	}
	for _, witness := range pods {
		if witness.Pod.hasLog() && !witness.Pod.FewerPeers && !v.isSuccessor(witness) {
			continue
		}
		if !NamesExactly(witness.Pod.Peers, names) {
			return false
		}
		known = true
	}
	return known
}

// checkAgreement returns a reason to wait unless all pods see the same survivors. Otherwise two
// survivors might both recover, or this node might be a deleted pod that no name resolves to.
func (v View) checkAgreement() string {
	want := append(v.Survivors(), v.Self.ID)
	slices.Sort(want)
	for _, n := range v.otherPods() {
		seen := slices.Clone(n.Pod.Survivors)
		if n.Pod.hasLog() {
			seen = append(seen, n.ID)
		}
		slices.Sort(seen)
		if !slices.Equal(seen, want) {
			return n.Name + " does not reach the same members as this node"
		}
	}
	return ""
}

// checkNewestLog returns a reason to wait unless this node has its cluster's newest log.
func (v View) checkNewestLog() string {
	own := slices.DeleteFunc(v.allPods(), func(n Node) bool { return cmp.Or(n.Pod.Cluster, v.Cluster) != v.Cluster })
	best := slices.MinFunc(own, func(a, b Node) int {
		return cmp.Or(cmp.Compare(b.Pod.LastTerm, a.Pod.LastTerm), cmp.Compare(b.Pod.LastIndex, a.Pod.LastIndex),
			model.TrueFirst(a.Cluster != "", b.Cluster != ""), cmp.Compare(a.ID, b.ID))
	})
	if best.ID != v.Self.ID {
		return best.Name + " has the newest log"
	}
	return ""
}
