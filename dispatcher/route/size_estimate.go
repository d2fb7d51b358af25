package route

import amconfig "github.com/prometheus/alertmanager/config"

// maxTreeSize is the largest estimated size, in bytes, of a tree that New builds.
const maxTreeSize = 256 << 20

// EstimateSize estimates the memory, in bytes, that a routing configuration needs for its tree and
// for one group on each route. It does not build the tree. The result can far exceed the size of
// the configuration, because every route repeats the matchers and labels of its ancestors.
func EstimateSize(cr *amconfig.Route) int { return subtreeSize(cr, 0) }

func subtreeSize(cr *amconfig.Route, inherited int) int {
	const perItem, perRoute = 32, 512
	size := inherited + perItem
	for _, m := range cr.Matchers {
		size += perItem + len(m.Name) + len(m.Value)
	}
	for name, value := range cr.Match {
		size += perItem + len(name) + len(value)
	}
	for name, re := range cr.MatchRE {
		size += perItem + len(name) + len(re.Original)
	}
	for name, value := range cr.Labels {
		size += perItem + len(name) + len(value)
	}
	total := perRoute + 2*size // Key and ID
	for _, child := range cr.Routes {
		total += subtreeSize(child, size)
	}
	return total
}
