package route

import (
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/pkg/labels"
)

// Disjoint reports whether it can prove that no alert matches both a and b. It detects two cases
// for a label: one list allows only a few values and the other list rejects them all, or the lists
// require incompatible prefixes.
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

// excludes reports whether y provably matches none of the values that x matches.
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
