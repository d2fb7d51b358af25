package lifecycle

import (
	"fmt"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Delays before a single node moves to another single node.
const (
	// settleDelay lets nodes that start together find each other, so that all choose the same one. Two
	// pairs would never merge.
	settleDelay = 5 * time.Second
	// patience applies if the other node should move instead. It may not have this one among its peers.
	patience = 45 * time.Second
)

// move decides whether a node gives up its cluster for another. It returns false if there is no
// reason to.
func (v View) move() (Step, bool) {
	for _, target := range v.members() {
		reason := v.reasonToMove(target.Node)
		if reason == "" {
			continue
		}
		bothAlone := v.isAlone() && target.Node.Members == 1 && !target.Node.wasRecoveredFrom(v.Cluster)
		outranks := compareClusters(v.Self, target.Node) < 0
		step := wait(fmt.Sprintf("its move to cluster %s at %s, because %s: ", target.Node.Cluster, target.Address, reason), "")
		switch {
		case !target.Trusted:
			step.Reason += v.explainDistrust(target.Node)
			step.Advice = fmt.Sprintf("run `tocsin raft token create --out join.token` there, copy the file to this node, "+
				"and run `tocsin raft join %s --join-token-file join.token` here", model.ShellQuote(target.Address))
		case v.isReplaced():
			step.Reason += "this node's name resolves to another address"
			step.Advice = "stop this node if another pod has replaced it"
		case bothAlone && (v.BothAloneFor < settleDelay || outranks && v.BothAloneFor < patience):
			step = Step{Action: Stay}
		default:
			peers := slices.DeleteFunc(v.membersOf(target.Node.Cluster), func(p Peer) bool { return !p.Trusted })
			step = Step{Action: Move, Peers: peers, Reason: reason}
		}
		step.BothAlone = bothAlone
		return step, true
	}
	return Step{}, false
}

// explainDistrust returns why a member of another cluster has given no proof.
func (v View) explainDistrust(target Node) string {
	switch {
	case target.RequiresToken:
		return "that cluster requires a join token"
	case target.RefusesAddress:
		return "that node does not list or reach this node's address " + v.Self.Address
	default:
		return "that node has not proved that it has " + v.RequiredProof
	}
}

// reasonToMove returns why this node should move to the cluster of target, or "".
func (v View) reasonToMove(target Node) string {
	switch {
	case !target.Quorum || v.Self.wasRecoveredFrom(target.Cluster):
	case v.State == Removed:
		if v.Auto && v.StartedRemoved {
			return "this node was removed, but its StatefulSet has started it again"
		}
	case target.Cluster == v.Cluster:
	case slices.Contains(target.Origins, Origin{Cluster: v.Cluster, Recovered: true, Settings: v.Settings}):
		// The node moves even with a quorum: pods that were scaled away can return with their volumes.
		// Other settings would mean that a stale or removed node was recovered, and this cluster lives on.
		return "that cluster was recovered from this node's"
	case v.isAlone() && v.Auto:
		return "this node is alone, and a peer has another cluster"
	case v.isAlone() && v.Called && target.Members > 1:
		return "this node is new, and a larger cluster expects a node at its address"
	case v.Self.Quorum || v.WithoutQuorumFor < GiveUpDelay || slices.ContainsFunc(v.membersOf(v.Cluster), hasQuorum):
	case target.descendsFrom(v.Cluster):
		return "this node's cluster has no quorum, and that cluster began from its state"
	case v.Auto && 2*v.countPeersElsewhere() >= len(v.Peers):
		return "this node's cluster has no quorum, and at least half of its peers are not in it"
	}
	return ""
}

func (v View) isAlone() bool { return v.State == Member && v.Self.Members == 1 }

// countPeersElsewhere counts the configured peers that respond, and are not members of this node's
// cluster.
func (v View) countPeersElsewhere() int {
	return len(slices.DeleteFunc(responders(v.Peers), func(p Peer) bool { return p.Node.Cluster == v.Cluster }))
}

// isReplaced reports whether another pod has taken this pod's name. This pod would displace it by
// moving. The lookups of the other pods count, because a deleted pod still finds its own name in its
// hosts file.
func (v View) isReplaced() bool {
	return v.Auto && slices.ContainsFunc(v.otherPods(), func(n Node) bool {
		return n.Name == v.Self.Name || lists(n.Pod.Peers, v.Self.Name) && !slices.Contains(n.Pod.PeerAddresses, v.Self.Address)
	})
}
