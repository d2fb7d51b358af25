package route

import (
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/pkg/labels"
)

// Disjoint reports whether two lists of matchers are certain to have no alert in common. A false
// result proves nothing, because it detects only two cases: one list allows only a few values for a
// label and the other rejects them all, or the lists require incompatible prefixes for a label.
func Disjoint(a, b labels.Matchers) bool {
	for _, x := range a {
		for _, y := range b {
			if x.Name == y.Name && (excludes(x, y) || excludes(y, x)) {
				return true
			}
		}
	}
	return false
}

// excludes reports whether y is certain to reject every value that x matches.
func excludes(x, y *labels.Matcher) bool {
	if x.Type == labels.MatchEqual {
		return !y.Matches(x.Value)
	}
	re, err := syntax.Parse(x.Value, syntax.Perl)
	if x.Type != labels.MatchRegexp || err != nil {
		return false
	}
	if values, ok := literalsOf(re); ok {
		return !slices.ContainsFunc(values, y.Matches)
	}
	yRegexp, err := syntax.Parse(y.Value, syntax.Perl)
	if y.Type != labels.MatchRegexp || err != nil {
		return false
	}
	xPrefix, xOK := prefixOf(re)
	yPrefix, yOK := prefixOf(yRegexp)
	return xOK && yOK && !strings.HasPrefix(xPrefix, yPrefix) && !strings.HasPrefix(yPrefix, xPrefix)
}
