package doctor

import (
	"fmt"
	"slices"
)

// RefusedNodeFix returns the fix for a node that was refused admission. suggestion is the step that
// the refusing node proposed, and may be empty.
func RefusedNodeFix(suggestion string) string {
	if suggestion == "" {
		return "if it is yours, see the log of the node that refuses it"
	}
	return "if it is yours, " + suggestion
}

// checkRefusedNodes reports each node that was refused admission. It reports a node once, even if
// several members refused it.
func checkRefusedNodes(rep *report, nodes []*Facts) {
	reported := map[string]bool{}
	for _, n := range nodes {
		for _, c := range n.RefusedNodes {
			if !reported[c.Address] {
				rep.warn(CheckJoinPolicy, "", fmt.Sprintf("a node at %s was refused admission to the cluster: %s", c.Address, c.Reason),
					RefusedNodeFix(c.Next))
			}
			reported[c.Address] = true
		}
	}
}

// checkJoinPolicy reports a weak join policy, and members that joined without proving that they
// belong to the cluster. Identical warnings from several nodes are reported once.
func checkJoinPolicy(rep *report, n *Facts) {
	for _, text := range n.JoinWarnings {
		if !slices.ContainsFunc(*rep, func(c Check) bool { return c.Name == CheckJoinPolicy && c.Finding == text }) {
			rep.warn(CheckJoinPolicy, n.name(), text, "see `tocsin help security-nodes`")
		}
	}
	if len(n.JoinWarnings) == 0 {
		rep.ok(CheckJoinPolicy, n.name(), "only authorized nodes can join")
	}
}
