package route

import (
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/pkg/labels"
)

// Disjoint reports whether it is sure that no alert matches both lists. It is sure where,
// for one label, a list allows a few values and the other refuses them all, or the two ask
// for different prefixes.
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

// excludes reports whether y surely matches no value that x matches.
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
	other, err := syntax.Parse(y.Value, syntax.Perl)
	if y.Type != labels.MatchRegexp || err != nil {
		return false
	}
	p, one := prefixOf(re)
	q, both := prefixOf(other)
	return one && both && !strings.HasPrefix(p, q) && !strings.HasPrefix(q, p)
}
