package doctor

import (
	"cmp"
	"fmt"
	"strings"

	"tocsin/fsm/model"
)

// DescribeSplitCluster returns the finding and the fix for a split cluster. r is a node on the
// other side of the split, and state is the state of the node that discovered r.
func DescribeSplitCluster(r *model.SplitClusterNode, state model.NodeState) (finding, fix string) {
	name := cmp.Or(r.Name, string(r.ID))
	nameAndAddress := name
	if r.Address != "" {
		nameAndAddress += " at " + r.Address
	}
	incarnation := fmt.Sprintf("incarnation %d", r.Incarnation.Number)
	if !r.Incarnation.Begun.IsZero() {
		incarnation += ", started " + r.Incarnation.Begun.UTC().Format("2006-01-02 15:04:05 MST")
	}
	switch {
	case r.Relation == model.IncarnationNewer && state != model.StateLeftBehind:
		return fmt.Sprintf("%s is in a newer incarnation of this cluster (%s), but is unreachable over TCP, so this node keeps running: notifications may be duplicated", nameAndAddress, incarnation),
			fmt.Sprintf("open the cluster port (TCP 9094 by default) between this node and %s", name)
	case r.Relation == model.IncarnationNewer:
		return fmt.Sprintf("the cluster was recovered without this node: %s is in a newer incarnation (%s). This node is no longer a member, and notifies only while it reaches no other node", nameAndAddress, incarnation),
			fmt.Sprintf("stop it, run `tocsin raft recover --rejoin` on its data directory, and start it with --cluster.peer naming %s", name)
	case r.Relation == model.IncarnationOlder:
		return fmt.Sprintf("%s is still in an older incarnation of this cluster (%s), which was recovered without it; its connections are refused", nameAndAddress, incarnation),
			fmt.Sprintf("stop %s, run `tocsin raft recover --rejoin` on its data directory, and start it with --cluster.peer naming this node", name)
	default:
		return fmt.Sprintf("two clusters have this ID: %s belongs to a separate cluster with the same history (%s), so notifications are duplicated", nameAndAddress, incarnation),
			"compare the two with `tocsin status` and `tocsin silence query`; stop all nodes of the cluster that you discard, run `tocsin raft recover --rejoin` on each, and start them with --cluster.peer naming a node of the other cluster"
	}
}

// checkSplitCluster reports a second cluster with the same ID.
func checkSplitCluster(rep *report, nodes []*Facts) {
	var leaders []string
	for _, n := range nodes {
		for i := range n.Cluster.SplitClusterNodes {
			if r := &n.Cluster.SplitClusterNodes[i]; r.Relation != model.IncarnationNewer || n.Node.State != model.StateLeftBehind { // checkMembership reports a node that was left behind.
				finding, fix := DescribeSplitCluster(r, n.Node.State)
				rep.fail(CheckSplitCluster, n.name(), finding, fix)
			}
		}
		if n.Node.State == model.StateLeader {
			leaders = append(leaders, n.name())
		}
		if n.Cluster.Enabled && n.Node.State != model.StateLeftBehind {
			rep.okIfUnreported(CheckSplitCluster, n.name(), "no other cluster with this ID is reachable")
		}
	}
	if len(leaders) > 1 {
		rep.fail(CheckSplitCluster, "", strings.Join(leaders, " and ")+" all claim to be the leader",
			"try again in a few seconds; if this persists, two clusters have this ID: `tocsin raft list-peers` on each shows its members, and `tocsin help recover` explains how to discard one")
	}
}

// reportLeftBehind reports a node whose cluster was recovered without it.
func reportLeftBehind(rep *report, n *Facts) {
	r := &model.SplitClusterNode{Relation: model.IncarnationNewer}
	for i := range n.Cluster.SplitClusterNodes {
		if n.Cluster.SplitClusterNodes[i].Relation == model.IncarnationNewer {
			finding, fix := DescribeSplitCluster(&n.Cluster.SplitClusterNodes[i], n.Node.State)
			rep.fail(CheckMember, n.name(), finding, fix)
			return
		}
	}
	r.Name = "a node of the newer incarnation"
	_, fix := DescribeSplitCluster(r, n.Node.State)
	rep.fail(CheckMember, n.name(), "the cluster was recovered without this node, which is no longer a member; no other node is reachable, so it notifies on its own",
		fix+"; if the newer incarnation is permanently lost, restart this node to continue with its own state")
}
