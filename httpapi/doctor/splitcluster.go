package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tocsin/fsm/model"
)

// DescribeSplitCluster returns the finding and the fix for a node in the given state that has
// discovered r.
func SplitCluster(r *model.SplitClusterNode, state model.NodeState) (finding, fix string) {
	who := cmp.Or(r.Name, string(r.ID))
	where := who
	if r.Address != "" {
		where += " at " + r.Address
	}
	generation := fmt.Sprintf("incarnation %d", r.Generation.Number)
	if !r.Generation.Begun.IsZero() {
		generation += ", started " + r.Generation.Begun.UTC().Format("2006-01-02 15:04:05 MST")
	}
	switch {
	case r.Relation == model.GenerationNewer && state != model.StateLeftBehind:
		return fmt.Sprintf("%s is in a newer incarnation of this cluster (%s), but is unreachable over TCP, so this node keeps running: notifications may be duplicated", where, generation),
			fmt.Sprintf("open the port between nodes (TCP 9094 by default) between this node and %s", who)
	case r.Relation == model.GenerationNewer:
		return fmt.Sprintf("the cluster was recovered without this node: %s is in a newer incarnation (%s). This node is no longer a member, and notifies only while it reaches no other node", where, generation),
			fmt.Sprintf("stop it, run `tocsin raft recover --rejoin` on its data directory, and start it with --cluster.peer naming %s", who)
	case r.Relation == model.GenerationOlder:
		return fmt.Sprintf("%s is still in an older incarnation of this cluster (%s), which was recovered without it; its connections are refused", where, generation),
			fmt.Sprintf("stop %s, run `tocsin raft recover --rejoin` on its data directory, and start it with --cluster.peer naming this node", who)
	default:
		return fmt.Sprintf("two clusters have this ID: %s belongs to a separate cluster with the same history (%s), so notifications are duplicated", where, generation),
			"compare the two with `tocsin status` and `tocsin silence query`; stop all nodes of the cluster that you discard, run `tocsin raft recover --rejoin` on each, and start them with --cluster.peer naming a node of the other cluster"
	}
}

// checkSplitCluster reports a second cluster with the same ID.
func checkSplitCluster(f *found, nodes []*Facts) {
	var leaders []string
	for _, n := range nodes {
		for i := range n.Cluster.SplitClusterNodes {
			if r := &n.Cluster.SplitClusterNodes[i]; r.Relation != model.GenerationNewer || n.Node.State != model.StateLeftBehind { // checkMembership reports the excluded case.
				finding, fix := SplitCluster(r, n.Node.State)
				f.fail(CheckSplitCluster, n.label(), finding, fix)
			}
		}
		if n.Node.State == model.StateLeader {
			leaders = append(leaders, n.label())
		}
		if n.Cluster.Enabled && n.Node.State != model.StateLeftBehind {
			f.unlessSaid(CheckSplitCluster, n.label(), "no other cluster with this ID is reachable")
		}
	}
	if len(leaders) > 1 {
		f.fail(CheckSplitCluster, "", strings.Join(leaders, " and ")+" all claim to be the leader",
			"try again in a few seconds; if this persists, two clusters have this ID: `tocsin raft list-peers` on each shows its members, and `tocsin help recover` explains how to discard one")
	}
}

// reportLeftBehind reports a node whose cluster was recovered without it.
func leftBehind(f *found, n *Facts) {
	r := &model.SplitClusterNode{Relation: model.GenerationNewer}
	for i := range n.Cluster.SplitClusterNodes {
		if n.Cluster.SplitClusterNodes[i].Relation == model.GenerationNewer {
			finding, fix := SplitCluster(&n.Cluster.SplitClusterNodes[i], n.Node.State)
			f.fail(CheckMember, n.label(), finding, fix)
			return
		}
	}
	r.Name = "a node of the newer incarnation"
	_, fix := SplitCluster(r, n.Node.State)
	f.fail(CheckMember, n.label(), "the cluster was recovered without this node, which is no longer a member; no other node is reachable, so it notifies on its own",
		fix+"; if the newer incarnation is permanently lost, restart this node to continue with its own state")
}

// DescribeOtherCluster returns the finding and the fix for a node of another cluster.
func OtherCluster(o *model.OtherClusterNode) (finding, fix string) {
	name := o.Address
	if o.Name != "" || o.ID != "" {
		name = fmt.Sprintf("%s (%s)", o.Address, cmp.Or(o.Name, string(o.ID)))
	}
	switch {
	case o.Cluster == "":
		return fmt.Sprintf("peer %s gossips with a key that this node does not have: it belongs to another cluster, or one of the two missed a key rotation", name),
			"to join that cluster, start this node with an empty data directory and --cluster.join-token-file; `tocsin raft keys show` on both compares keys"
	case o.Peer:
		return fmt.Sprintf("peer %s belongs to another cluster (%s)", name, o.Cluster),
			"to join it, start this node with an empty data directory, or run `tocsin raft join` on it if it is a single node; until then both clusters notify people"
	default:
		return fmt.Sprintf("node %s belongs to another cluster (%s) and contacts this node", name, o.Cluster),
			"to make it join this cluster, start it with an empty data directory, or run `tocsin raft join` on it if it is a single node; to keep both, give each its own --cluster.peer"
	}
}

// checkOtherClusters reports nodes of other clusters that gossip with n.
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

// RefusedNodeFix returns the fix for a node that was refused admission. next is the step that the
// refusing node suggested, if any.
func IfYours(next string) string {
	if next == "" {
		return "if it is yours, see the log of the node that refuses it"
	}
	return "if it is yours, " + next
}

// checkRefusedNodes reports each node that was refused admission, once for all members.
func newcomers(f *found, nodes []*Facts) {
	named := map[string]bool{}
	for _, n := range nodes {
		for _, c := range n.RefusedNodes {
			if !named[c.Address] {
				f.warn(CheckJoinPolicy, "", fmt.Sprintf("a node at %s was refused admission to the cluster: %s", c.Address, c.Reason), IfYours(c.Next))
			}
			named[c.Address] = true
		}
	}
}

// checkJoinPolicy reports a weak join policy and members that joined without a proof. Equal
// warnings from several nodes are reported once.
func joinPolicy(f *found, n *Facts) {
	for _, text := range n.JoinWarnings {
		if !slices.ContainsFunc(*f, func(c Check) bool { return c.Name == CheckJoinPolicy && c.Finding == text }) {
			f.warn(CheckJoinPolicy, n.label(), text, "see `tocsin help security-nodes`")
		}
	}
	if len(n.JoinWarnings) == 0 {
		f.ok(CheckJoinPolicy, n.label(), "only authorized nodes can join")
	}
}
