package doctor

// checkDivergence reports states that differ at the same log index. Each node compares for itself,
// so equal findings are reported once.
func checkDivergence(f *found, nodes []*Facts) {
	reported := make(map[string]bool)
	for _, n := range nodes {
		if d := n.Cluster.Divergence; d != nil && !reported[d.Problem] {
			reported[d.Problem] = true
			f.fail(CheckLag, "", d.Problem, d.Repair)
		}
	}
}
