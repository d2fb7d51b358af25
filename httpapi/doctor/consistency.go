package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// checkVersions reports nodes that run different versions of Tocsin or of the configuration.
func checkVersions(rep *report, nodes []*Facts) {
	groupNodesBy := func(keyOf func(*Facts) string) map[string][]string {
		out := map[string][]string{}
		for _, n := range nodes {
			out[keyOf(n)] = append(out[keyOf(n)], n.name())
		}
		return out
	}
	describe := func(groups map[string][]string) string {
		var out []string
		for _, v := range slices.Sorted(maps.Keys(groups)) {
			out = append(out, v+" on "+strings.Join(groups[v], " and "))
		}
		return strings.Join(out, ", ")
	}
	if len(nodes) < 2 {
		return
	}
	versions := groupNodesBy(func(n *Facts) string { return n.Version })
	if len(versions) > 1 {
		rep.warn(CheckVersions, "", describe(versions), "this is normal during an upgrade; finish it so that all nodes run the same version")
	} else {
		rep.ok(CheckVersions, "", describe(versions))
	}
	configs := groupNodesBy(func(n *Facts) string { return fmt.Sprintf("version %d", n.Node.ConfigRev) })
	if len(configs) > 1 {
		rep.fail(CheckConfig, "", describe(configs),
			"try again in a few seconds; if this persists, see the log of the node that is behind for why it cannot load the new version")
	} else {
		rep.ok(CheckConfig, "", describe(configs))
	}
}

// maxLag is the number of log entries by which a node may be behind. Some tolerance is needed
// because the facts of different nodes are not collected at the same instant.
const maxLag = 1000

// BehindProblem follows the name of a node for which model.Peer.Behind is set. BehindFix is the next step.
const (
	BehindProblem = "is more than 10 s behind the other nodes, so it may lack new silences and configuration"
	BehindFix     = "if it does not catch up within a minute, check its log, its disk and its link to the leader"
)

// checkLag reports nodes that are far behind the newest applied index, or have been behind for long.
func checkLag(rep *report, nodes []*Facts) {
	var newest uint64
	for _, n := range nodes {
		newest = max(newest, n.Node.Applied)
	}
	for _, n := range nodes {
		if missing := newest - n.Node.Applied; missing > maxLag {
			rep.warn(CheckLag, n.name(), fmt.Sprintf("the node is %d log entries behind", missing),
				"if it does not catch up within a minute, check its cluster port and disk")
		} else if n.Self.Behind {
			rep.warn(CheckLag, n.name(), "the node "+BehindProblem, BehindFix)
		}
	}
	if len(nodes) > 1 {
		rep.okIfUnreportedAnywhere(CheckLag, fmt.Sprintf("all nodes are in sync, at index %d", newest))
	}
}

// checkDivergence reports nodes whose states differ at the same log index. Several nodes may detect
// the same divergence, so duplicates are dropped.
func checkDivergence(rep *report, nodes []*Facts) {
	reported := make(map[string]bool)
	for _, n := range nodes {
		if d := n.Cluster.Divergence; d != nil && !reported[d.Problem] {
			reported[d.Problem] = true
			rep.fail(CheckLag, "", d.Problem, d.Repair)
		}
	}
}
