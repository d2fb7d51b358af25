package alert

import (
	"cmp"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/pkg/labels"
)

// CompareFingerprint orders alerts as GET /alerts lists them.
func CompareFingerprint(a, b *Alert) int { return cmp.Compare(a.Fingerprint, b.Fingerprint) }

// Compare orders alerts as a group lists them, in the API and in messages: by
// job, by instance, then by labels. An alert without the label comes last.
func Compare(a, b *Alert) int { return new(sortKeyOf(a.Labels)).compare(new(sortKeyOf(b.Labels))) }

// Sort orders items as Compare does their alerts. It looks up the labels once for each.
func Sort[T any](items []T, alertOf func(T) *Alert) {
	if len(items) < 2 {
		return
	}
	type keyed struct {
		sortKey
		item T
	}
	keys, order := make([]keyed, len(items)), make([]*keyed, len(items))
	for i, item := range Prefetched(items, alertOf) {
		keys[i], order[i] = keyed{sortKeyOf(alertOf(item).Labels), item}, &keys[i]
	}
	slices.SortFunc(order, func(a, b *keyed) int { return a.compare(&b.sortKey) })
	for i, k := range order {
		items[i] = k.item
	}
}

type sortKey struct {
	job, instance string
	labels        Labels
}

func sortKeyOf(ls Labels) sortKey {
	value := func(name string) string {
		if v, ok := ls.Lookup(name); ok {
			return v
		}
		return "\xff" // after all UTF-8
	}
	return sortKey{value("job"), value("instance"), ls}
}

func (k *sortKey) compare(o *sortKey) int {
	if c := cmp.Or(strings.Compare(k.job, o.job), strings.Compare(k.instance, o.instance)); c != 0 {
		return c
	}
	return CompareLabels(k.labels, o.labels)
}

// CompareLabels orders label sets as Alertmanager does: fewer labels first;
// then at the first name that differs, the one that has it comes last; then by
// values.
func CompareLabels(a, b Labels) int {
	x, y := a.cursor(), b.cursor()
	if x.left != y.left {
		return cmp.Compare(x.left, y.left)
	}
	for x.left > 0 {
		xName, xValue := x.next()
		if yName, yValue := y.next(); xName != yName || xValue != yValue {
			return cmp.Or(strings.Compare(yName, xName), strings.Compare(xValue, yValue))
		}
	}
	return 0
}

// Filter is a list of matchers as the API's filter parameter has them: all must
// match. It is immutable and safe for concurrent use. The zero Filter lets
// everything pass.
type Filter struct {
	terms []term
	// needs are the labels without which nothing passes.
	needs signature
}

type term struct {
	matcher *labels.Matcher
	matches func(*labels.Matcher, string) bool
}

// NewFilter compiles the matchers.
func NewFilter(matchers []*labels.Matcher) Filter {
	var terms []term
	var needs signature
	for _, m := range matchers {
		terms = append(terms, term{m, (*labels.Matcher).Matches})
		if m.Type == labels.MatchEqual && m.Value != "" {
			needs.add(m.Value)
		}
	}
	return Filter{terms, needs}
}

// WithMatchFunc returns a filter that calls matches to apply a matcher to a value.
func (f Filter) WithMatchFunc(matches func(*labels.Matcher, string) bool) Filter {
	terms := make([]term, len(f.terms))
	for i, t := range f.terms {
		terms[i] = term{t.matcher, matches}
	}
	return Filter{terms, f.needs}
}

// Empty reports whether everything passes.
func (f Filter) Empty() bool { return len(f.terms) == 0 }

// Match reports whether all matchers match the labels.
func (f Filter) Match(ls Labels) bool {
	for _, t := range f.terms {
		if !t.matchText(ls.Lookup(t.matcher.Name)) {
			return false
		}
	}
	return true
}

// MatchMap is Match for labels in a map, such as a receiver's.
func (f Filter) MatchMap(ls map[string]string) bool {
	for _, t := range f.terms {
		v, present := ls[t.matcher.Name]
		if !t.matchText(v, present) {
			return false
		}
	}
	return true
}

// matchText knows the two special cases of Alertmanager's API, which ask for
// presence where the matcher's value is empty: x!="" and x!~"" match any label
// x that is there, x="" and x=~"" match where there is none.
func (t term) matchText(v string, present bool) bool {
	negative := t.matcher.Type == labels.MatchNotEqual || t.matcher.Type == labels.MatchNotRegexp
	if t.matcher.Value == "" && negative == present {
		return true
	}
	return t.matches(t.matcher, v)
}
