// Package match asks whether alerts' labels satisfy lists of matchers, and finds
// quickly which of many lists could be satisfied at all.
//
// It owns the compiled list (Set) and the index over lists by the labels that
// they demand (Index). It is a leaf above alert: it must not know what a match
// means, so routes, silences and inhibition rules share it. Everything in it is
// immutable once built, and free of time.
//
// It also bounds regular expressions (Work): silences, filters and configurations
// with one that takes too long to match are refused, everywhere by the same measure.
// Budget bounds what the others cost on long label values.
//
// A label that is missing matches as the empty string, as everywhere in
// Alertmanager but in the API's filters; those are alert.Filter.
package match

import (
	"cmp"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/matcher/compat"
	"github.com/prometheus/alertmanager/matcher/parse"
	"github.com/prometheus/alertmanager/pkg/labels"
	"github.com/prometheus/common/promslog"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Set is a list of matchers that must all match. The zero Set matches
// everything. Immutable and safe for concurrent use.
type Set struct {
	// matchers are ordered by their work, so that a cheap one spares the costly ones.
	matchers []costed
}

type costed struct {
	*labels.Matcher
	work Work
}

// NewSet makes a set of matchers. They must not change afterwards.
func NewSet(ms []*labels.Matcher) Set {
	all := make([]costed, len(ms))
	for i, m := range ms {
		all[i] = costed{m, WorkOf(m)}
	}
	slices.SortStableFunc(all, func(a, b costed) int { return cmp.Compare(a.work, b.work) })
	return Set{all}
}

// Match reports whether all matchers match the labels, with a Budget of its own.
func (s Set) Match(ls alert.Labels) bool { return s.MatchWithin(new(Budget), ls) }

// MatchWithin is Match with a budget that several sets share.
func (s Set) MatchWithin(b *Budget, ls alert.Labels) bool {
	for _, m := range s.matchers {
		if value := ls.Get(m.Name); !b.Allow(m.work, value) || !m.Matches(value) {
			return false
		}
	}
	return true
}

// requiredLabels is every label that the set can only match in the presence of.
func (s Set) requiredLabels() []model.Pair {
	var out []model.Pair
	for _, m := range s.matchers {
		if m.Type == labels.MatchEqual && m.Value != "" {
			out = append(out, model.Pair{Name: m.Name, Value: m.Value})
		}
	}
	return out
}

// Index finds, of many sets, those that could match an alert: each set that
// demands labels is filed under the one of them that the fewest sets demand. It
// is immutable; T is whatever the caller knows a set by.
type Index[T any] struct {
	names []byValue[T]
	rest  []T
}

// byValue is what is filed under one name. Many sets ask for few names.
type byValue[T any] struct {
	name  string
	items map[string][]T
}

// Entry is a set with what it is known by.
type Entry[T any] struct {
	Set  Set
	Item T
}

// NewIndex files the entries. Candidates come in their order within one label.
func NewIndex[T any](entries []Entry[T]) *Index[T] {
	demanded := make(map[model.Pair]int)
	for _, e := range entries {
		for _, l := range e.Set.requiredLabels() {
			demanded[l]++
		}
	}
	x, byName := &Index[T]{}, make(map[string]map[string][]T)
	for _, e := range entries {
		l, ok := rarest(e.Set.requiredLabels(), demanded)
		if !ok {
			x.rest = append(x.rest, e.Item)
			continue
		}
		items := byName[l.Name]
		if items == nil {
			items = make(map[string][]T)
			byName[l.Name], x.names = items, append(x.names, byValue[T]{l.Name, items})
		}
		items[l.Value] = append(items[l.Value], e.Item)
	}
	return x
}

func rarest(demands []model.Pair, demanded map[model.Pair]int) (best model.Pair, ok bool) {
	for _, l := range demands {
		if !ok || demanded[l] < demanded[best] {
			best, ok = l, true
		}
	}
	return best, ok
}

// AppendCandidates adds to dst the items whose sets could match the labels, in no order.
// The sets have to be asked still.
func (x *Index[T]) AppendCandidates(dst []T, ls alert.Labels) []T {
	for _, n := range x.names {
		if value, ok := ls.Lookup(n.name); ok {
			dst = append(dst, n.items[value]...)
		}
	}
	return append(dst, x.rest...)
}

// HasCandidates reports whether Append would add an item.
func (x *Index[T]) HasCandidates(ls alert.Labels) bool {
	return len(x.rest) > 0 || slices.ContainsFunc(x.names, func(n byValue[T]) bool { return n.items[ls.Get(n.name)] != nil })
}

// UpstreamType is Alertmanager's word for a comparison.
func UpstreamType(t model.MatchType) labels.MatchType {
	switch t {
	case model.MatchEqual:
		return labels.MatchEqual
	case model.MatchNotEqual:
		return labels.MatchNotEqual
	case model.MatchRegexp:
		return labels.MatchRegexp
	default:
		return labels.MatchNotRegexp
	}
}

// AddText is Add for the regular expressions of matchers as people write them: one,
// or several with commas between them. Ask it before Alertmanager's parsers, which
// compile the expressions: that alone can take seconds and gigabytes. A text that is
// not valid is left to them. Values that are no expressions count as if they were.
func (w *Work) AddText(text string) error {
	text = withoutExpressions(text)
	before, most := *w, *w
	// Alertmanager reads a text in both ways and then chooses, so the larger counts.
	for _, read := range []func(string) (labels.Matchers, error){
		parse.Matchers,
		func(s string) (labels.Matchers, error) { return labels.ParseMatchers(s) },
		func(s string) (labels.Matchers, error) {
			m, err := labels.ParseMatcher(s)
			return labels.Matchers{m}, err
		},
	} {
		ms, err := read(text)
		if err != nil {
			continue
		}
		*w = before
		for _, m := range ms {
			if err := w.Add(m.Value); isCostly(err) {
				return err
			}
		}
		most = max(most, *w)
	}
	*w = most
	return nil
}

// withoutExpressions is the text with = in place of =~ and !~, so that its parsers
// compile nothing. The space keeps a ~ after it from becoming part of the operator.
func withoutExpressions(text string) string {
	var out strings.Builder
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && i+1 < len(text):
			out.WriteByte(c)
			i++
		case c == '"':
			quoted = !quoted
		case !quoted && (c == '=' || c == '!') && i+1 < len(text) && text[i+1] == '~':
			out.WriteString("= ")
			i++
			continue
		}
		out.WriteByte(text[i])
	}
	return out.String()
}

// ToModel is a matcher as a silence has it.
func ToModel(m *labels.Matcher) model.Matcher {
	t := model.MatchEqual
	for t < model.MatchNotRegexp && UpstreamType(t) != m.Type {
		t++
	}
	return model.Matcher{Type: t, Name: m.Name, Value: m.Value}
}

// Parse reads matchers as people type them, one or several in a text. It refuses regular
// expressions that are too costly together.
func Parse(texts []string) ([]*labels.Matcher, error) {
	parse := compat.FallbackMatchersParser(promslog.NewNopLogger()) // as the command line does
	var out []*labels.Matcher
	var work Work
	for _, text := range texts {
		if strings.Trim(text, "{} ") == "" {
			continue
		}
		if err := work.AddText(text); err != nil {
			return nil, err
		}
		ms, err := parse(text, "request")
		if err != nil {
			return nil, err
		}
		out = append(out, ms...)
	}
	return out, nil
}
