package alert

import "github.com/prometheus/alertmanager/pkg/labels"

// Filter is a list of matchers that must all match, with the semantics of the API's filter
// parameter. It is immutable and safe for concurrent use. The zero Filter matches everything.
type Filter struct {
	terms []term
	// required has the label values that every matching alert must have.
	required signature
}

type term struct {
	matcher  *labels.Matcher
	compiled ValueMatcher
}

// ValueMatcher applies a matcher to the value of its label.
type ValueMatcher interface {
	Matches(value string) bool
}

// NewFilter returns a filter for the given matchers. Package match, which imports this package,
// supplies compile.
func NewFilter(matchers []*labels.Matcher, compile func(*labels.Matcher) ValueMatcher) Filter {
	var terms []term
	var required signature
	for _, m := range matchers {
		terms = append(terms, term{m, compile(m)})
		if m.Type == labels.MatchEqual && m.Value != "" {
			required.add(m.Value)
		}
	}
	return Filter{terms, required}
}

// Match reports whether all matchers match the labels.
func (f Filter) Match(ls Labels) bool {
	for _, t := range f.terms {
		if !t.matchValue(ls.Lookup(t.matcher.Name)) {
			return false
		}
	}
	return true
}

// MatchMap is like Match, for labels in a map, such as those of a receiver.
func (f Filter) MatchMap(ls map[string]string) bool {
	for _, t := range f.terms {
		v, present := ls[t.matcher.Name]
		if !t.matchValue(v, present) {
			return false
		}
	}
	return true
}

// matchValue applies the matcher to a label value. As in Alertmanager's API, a matcher with an
// empty value tests for presence: x!="" and x!~"" match if label x exists, and x="" and x=~"" match
// if it does not.
func (t term) matchValue(v string, present bool) bool {
	negative := t.matcher.Type == labels.MatchNotEqual || t.matcher.Type == labels.MatchNotRegexp
	if t.matcher.Value == "" && negative == present {
		return true
	}
	return t.compiled.Matches(v)
}
