package suggest

import (
	"cmp"
	"math/bits"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
)

// Limits on the search for matchers.
const (
	// maxCandidates limits the number of labels to combine, because every combination is tried.
	maxCandidates = 8
	// maxValues limits the values that one matcher may list.
	maxValues = 50
	// maxValueBytes limits the length of a matcher's value, so that it fits in a URL.
	maxValueBytes = 2000
)

// Minimal returns the candidates that together match as few of the unselected alerts as
// possible. Among equally good results, it prefers the one with fewer matchers.
func Minimal(candidates []*labels.Matcher, unselected []alert.Labels) []*labels.Matcher {
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(m *labels.Matcher) bool {
		return !slices.ContainsFunc(unselected, func(a alert.Labels) bool { return !match.MatchesValue(m, a.Get(m.Name)) })
	})
	t := newMatcherSearch(candidates[:min(len(candidates), maxCandidates)], unselected)
	var best uint
	bestCost := [3]int{len(unselected) + 1}
	for set := uint(1); set < 1<<len(t.matchers); set++ {
		if cost := t.cost(set); slices.Compare(cost[:], bestCost[:]) < 0 {
			best, bestCost = set, cost
		}
	}
	return t.subset(best)
}

// matcherSearch evaluates combinations of matchers against the alerts that should not match. A
// combination is a bit set with one bit per matcher.
type matcherSearch struct {
	matchers []*labels.Matcher
	// matched holds, for each matcher, a bit set of the alerts that it matches.
	matched [][]uint64
}

func newMatcherSearch(matchers []*labels.Matcher, alerts []alert.Labels) *matcherSearch {
	t := &matcherSearch{matchers: matchers, matched: make([][]uint64, len(matchers))}
	for i, m := range matchers {
		t.matched[i] = make([]uint64, len(alerts)/64+1)
		for j, a := range alerts {
			if match.MatchesValue(m, a.Get(m.Name)) {
				t.matched[i][j/64] |= 1 << (j % 64)
			}
		}
	}
	return t
}

// cost ranks a combination; lower is better. It returns, in order of importance, the number of
// unselected alerts that match, the number of matchers, and the total length of their values.
func (t *matcherSearch) cost(set uint) [3]int {
	cost := [3]int{0, bits.OnesCount(set)}
	for _, m := range t.subset(set) {
		cost[2] += len(m.Value)
	}
	for word := range t.matched[0] {
		matchedByAll := ^uint64(0)
		for i := range t.matched {
			if set&(1<<i) != 0 {
				matchedByAll &= t.matched[i][word]
			}
		}
		cost[0] += bits.OnesCount64(matchedByAll)
	}
	return cost
}

func (t *matcherSearch) subset(set uint) []*labels.Matcher {
	var out []*labels.Matcher
	for i, m := range t.matchers {
		if set&(1<<i) != 0 {
			out = append(out, m)
		}
	}
	return out
}

// Common returns a matcher for each label that all the alerts have. The alert name comes
// first, followed by the labels with the fewest distinct values.
func Common(alerts []alert.Labels) []*labels.Matcher {
	values := make(map[string]map[string]bool)
	alertsWithLabel := make(map[string]int)
	for _, a := range alerts {
		for n, v := range a.All() {
			if alertsWithLabel[n]++; values[n] == nil {
				values[n] = make(map[string]bool)
			}
			if len(values[n]) <= maxValues {
				values[n][v] = true
			}
		}
	}
	var out []*labels.Matcher
	for n, vs := range values {
		if m := matcherForValues(n, vs); m != nil && alertsWithLabel[n] == len(alerts) && len(vs) <= maxValues && len(m.Value) <= maxValueBytes {
			out = append(out, m)
		}
	}
	rank := func(m *labels.Matcher) int {
		if m.Name == "alertname" {
			return 0
		}
		return 1
	}
	slices.SortFunc(out, func(a, b *labels.Matcher) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(len(values[a.Name]), len(values[b.Name])), cmp.Compare(a.Name, b.Name))
	})
	return out
}

// matcherForValues returns a matcher for any of the values, or nil if its expression is too long.
func matcherForValues(name string, values map[string]bool) *labels.Matcher {
	var texts []string
	for v := range values {
		texts = append(texts, v)
	}
	if len(texts) == 1 {
		return &labels.Matcher{Type: labels.MatchEqual, Name: name, Value: texts[0]}
	}
	slices.Sort(texts)
	for i := range texts {
		texts[i] = regexp.QuoteMeta(texts[i])
	}
	expression := strings.Join(texts, "|")
	if len(expression) > maxValueBytes { // too long to offer, and label values can be too long to compile
		return nil
	}
	m, err := labels.NewMatcher(labels.MatchRegexp, name, expression)
	if err != nil {
		panic("BUG: compile quoted label values: " + err.Error())
	}
	return m
}
