package match

import (
	"slices"
	"strings"
)

// Disjoint reports whether two sets are certain to have no alert in common. A false result proves
// nothing, because it detects only two cases: one set allows only a few values for a label and the
// other rejects them all, or the sets require incompatible prefixes for a label.
func Disjoint(a, b Set) bool {
	for _, x := range a.matchers {
		for _, y := range b.matchers {
			if x.Name == y.Name && (x.excludes(y) || y.excludes(x)) {
				return true
			}
		}
	}
	return false
}

// excludes reports whether other is certain to reject every value that m matches.
func (m *Matcher) excludes(other *Matcher) bool {
	switch {
	case m.negated:
		return false
	case m.kind == kindValues:
		return !slices.ContainsFunc(m.values, other.Matches)
	case m.kind == kindPrefix && other.kind == kindPrefix && !other.negated:
		return !strings.HasPrefix(m.prefix, other.prefix) && !strings.HasPrefix(other.prefix, m.prefix)
	default:
		return false
	}
}
