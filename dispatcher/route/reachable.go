package route

import (
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/match"
)

// ReachableReceivers returns the receivers to which alerts that match ms may be routed. In doubt, it
// includes a receiver. The result can have duplicates.
func (t *Tree) ReachableReceivers(ms labels.Matchers) []string {
	return t.root.appendReachable(nil, ms, match.NewSet(ms))
}

func (r *Route) appendReachable(dst []string, ms labels.Matchers, set match.Set) []string {
	keepsAlerts := true
	for _, child := range r.Routes {
		if match.Disjoint(child.compiled, set) {
			continue
		}
		dst = child.appendReachable(dst, ms, set)
		if child.matchesAllOf(ms) {
			keepsAlerts = false
			if !child.Continue {
				break
			}
		}
	}
	if keepsAlerts {
		dst = append(dst, r.Receiver)
	}
	return dst
}

// matchesAllOf reports whether r is certain to match every alert that matches ms.
func (r *Route) matchesAllOf(ms labels.Matchers) bool {
	for _, own := range r.Matchers {
		implies := func(m *labels.Matcher) bool {
			return m.Name == own.Name &&
				(m.Type == own.Type && m.Value == own.Value || m.Type == labels.MatchEqual && match.Compile(own).Matches(m.Value))
		}
		if !slices.ContainsFunc(ms, implies) {
			return false
		}
	}
	return true
}
