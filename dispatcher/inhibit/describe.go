package inhibit

import (
	"maps"
	"slices"

	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/pkg/labels"
)

// Describe returns the matchers of both sides of a rule, including the deprecated forms. The result is
// only for display, because its regular expressions are not compiled.
func Describe(r amcommon.InhibitRule) (source, target []*labels.Matcher) {
	return describeSide(r.SourceMatch, r.SourceMatchRE, r.SourceMatchers), describeSide(r.TargetMatch, r.TargetMatchRE, r.TargetMatchers)
}

func describeSide(equal map[string]string, regexps amcommon.MatchRegexps, ms amcommon.Matchers) (all []*labels.Matcher) {
	for _, name := range slices.Sorted(maps.Keys(equal)) {
		all = append(all, &labels.Matcher{Type: labels.MatchEqual, Name: name, Value: equal[name]})
	}
	for _, name := range slices.Sorted(maps.Keys(regexps)) {
		all = append(all, &labels.Matcher{Type: labels.MatchRegexp, Name: name, Value: regexps[name].Original})
	}
	return append(all, ms...)
}
