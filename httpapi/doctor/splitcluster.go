package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tocsin/fsm/model"
)

// SplitCluster is what is wrong and the next step, for people at the node that sees r and is
// in the given state.
func SplitCluster(r *model.SplitClusterNode, state model.NodeState) (finding, fix string) {
	who := cmp.Or(r.Name, string(r.ID))
	where := who
	if r.Address != "" {
		where += " at " + r.Address
	}
	generation := fmt.Sprintf("generation %d", r.Generation.Number)
	if !r.Generation.Begun.IsZero() {
		generation += ", begun " + r.Generation.Begun.UTC().Format("2006-01-02 15:04:05 MST")
	}
	switch {
	case r.Relation == model.GenerationNewer && state != model.StateLeftBehind:
		return fmt.Sprintf("%s is in a newer generation of this cluster (%s), and TCP does not get through to it, so this node does not step back: notifications may be duplicated", where, generation),
			fmt.Sprintf("let the port between nodes (TCP 9094 unless it was changed) through between this node and %s", who)
	case r.Relation == model.GenerationNewer:
		return fmt.Sprintf("the cluster was recovered without this node: %s is in a newer generation of it (%s). This node takes no part any more, and pages only while it reaches none of the others", where, generation),
			fmt.Sprintf("stop it, run `tocsin raft recover --rejoin` on its data folder, and start it with --cluster.peer naming %s", who)
	case r.Relation == model.GenerationOlder:
		return fmt.Sprintf("%s is still in an older generation of this cluster (%s), which was recovered without it: it is refused", where, generation),
			fmt.Sprintf("stop %s, run `tocsin raft recover --rejoin` on its data folder, and start it with --cluster.peer naming this one", who)
	default:
		return fmt.Sprintf("there are two clusters of this ID: %s goes on from the same past (%s), and neither is a member of the other's cluster; notifications are duplicated", where, generation),
			"compare what the two have with `tocsin status` and `tocsin silence query`; stop all nodes of the one that is to go, run `tocsin raft recover --rejoin` on each, and start them with --cluster.peer naming the other"
	}
}

// checkSplitCluster judges whether there is one cluster of this ID.
func checkSplitCluster(f *found, nodes []*Facts) {
	var leaders []string
	for _, n := range nodes {
		for i := range n.SplitClusterNodes {
			if r := &n.SplitClusterNodes[i]; r.Relation != model.GenerationNewer || n.State != model.StateLeftBehind { // that is in its standing
				finding, fix := SplitCluster(r, n.State)
				f.fail(CheckSplitCluster, n.label(), finding, fix)
			}
		}
		if n.State == model.StateLeader {
			leaders = append(leaders, n.label())
		}
		if n.Clustered && n.State != model.StateLeftBehind {
			f.unlessSaid(CheckSplitCluster, n.label(), "no other cluster of this ID is reachable")
		}
	}
	if len(leaders) > 1 {
		f.fail(CheckSplitCluster, "", strings.Join(leaders, " and ")+" all lead",
			"ask again in a few seconds; if it stays so there are two clusters of this ID: `tocsin raft list-peers` on each shows its members, and `tocsin help recover` how to end one of them")
	}
}

// leftBehind judges a node whose cluster was recovered without it.
func leftBehind(f *found, n *Facts) {
	r := &model.SplitClusterNode{Relation: model.GenerationNewer}
	for i := range n.SplitClusterNodes {
		if n.SplitClusterNodes[i].Relation == model.GenerationNewer {
			finding, fix := SplitCluster(&n.SplitClusterNodes[i], n.State)
			f.fail(CheckMember, n.label(), finding, fix)
			return
		}
	}
	r.Name = "a node of the newer generation"
	_, fix := SplitCluster(r, n.State)
	f.fail(CheckMember, n.label(), "the cluster was recovered without this node, which takes no part any more; none of the others is reachable now, so it pages by itself",
		fix+"; if the newer generation is gone for good, restart this node to go on with what it has")
}

// OtherCluster is what is so, and the next step, each a sentence without a full stop.
func OtherCluster(o *model.OtherClusterNode) (finding, fix string) {
	name := o.Address
	if o.Name != "" || o.ID != "" {
		name = fmt.Sprintf("%s (%s)", o.Address, cmp.Or(o.Name, string(o.ID)))
	}
	switch {
	case o.Cluster == "":
		return fmt.Sprintf("peer %s gossips with a key that this node does not have: it is of another cluster, or one of the two missed a change of keys", name),
			"to join that cluster, start this node with an empty data folder and --cluster.join-token-file; `tocsin raft keys show` on both compares keys"
	case o.Peer:
		return fmt.Sprintf("peer %s is of another cluster (%s)", name, o.Cluster),
			"to join it, start this node with an empty data folder, or run `tocsin raft join` on it if it is a single node; until then both clusters notify people"
	default:
		return fmt.Sprintf("node %s is of another cluster (%s) and calls this one", name, o.Cluster),
			"to have it join this cluster, start it with an empty data folder, or run `tocsin raft join` on it if it is a single node; to keep both, give each its own --cluster.peer"
	}
}

// foreign judges the strangers that a node meets.
func foreign(f *found, n *Facts) {
	for i := range n.OtherClusterNodes {
		finding, fix := OtherCluster(&n.OtherClusterNodes[i])
		if n.OtherClusterNodes[i].Peer {
			f.fail(CheckMember, n.label(), finding, fix)
		} else {
			f.warn(CheckMember, n.label(), finding, fix)
		}
	}
}

// IfYours is the next step for somebody who knows whose the refused node is.
func IfYours(next string) string {
	if next == "" {
		return "if it is yours, see the log of the node that refuses it"
	}
	return "if it is yours, " + next
}

// newcomers judges whether a node is refused, which asks all members.
func newcomers(f *found, nodes []*Facts) {
	named := map[string]bool{}
	for _, n := range nodes {
		for _, c := range n.Newcomers {
			if !named[c.Address] {
				f.warn(CheckJoinPolicy, "", fmt.Sprintf("a node at %s wants to join the cluster and is refused: %s", c.Address, c.Reason), IfYours(c.Next))
			}
			named[c.Address] = true
		}
	}
}

// joinPolicy says who may join that should perhaps not, and who has: what all nodes say, once.
func joinPolicy(f *found, n *Facts) {
	for _, text := range n.JoinWarnings {
		if !slices.ContainsFunc(*f, func(c Check) bool { return c.Name == CheckJoinPolicy && c.Finding == text }) {
			f.warn(CheckJoinPolicy, n.label(), text, "`tocsin help security-nodes`")
		}
	}
	if len(n.JoinWarnings) == 0 {
		f.ok(CheckJoinPolicy, n.label(), "only nodes that belong here")
	}
}
