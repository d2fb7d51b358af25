package match

import (
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
)

// Index finds the sets that can match an alert. It files each set under one of its matchers: an
// equality such as team="db", a short list of values, or a regular expression that requires literal
// text. T is the caller's identifier for a set. An Index is immutable.
type Index[T any] struct {
	// names is a slice rather than a map, because there are only a few distinct names, even with many
	// sets.
	names []*nameIndex[T]
	// unindexed has the items whose sets have no such matcher. They are always candidates.
	unindexed []T
}

// nameIndex has the items that are filed under matchers of one label name.
type nameIndex[T any] struct {
	name    string
	byValue map[string][]T
	// expressions has one element for each distinct regular expression. A lookup scans them all, at
	// a few nanoseconds each.
	expressions []expressionItems[T]
}

type expressionItems[T any] struct {
	// pairs is required.pairs().
	pairs    uint64
	required literals
	items    []T
}

// Entry is a set and its identifier.
type Entry[T any] struct {
	Set  Set
	Item T
}

// matcherKey is equal for matchers with the same text.
type matcherKey struct {
	typ         labels.MatchType
	name, value string
}

func (m *Matcher) key() matcherKey { return matcherKey{m.Type, m.Name, m.Value} }

// requiresValue reports whether m matches only if the label exists and has one of m.values.
func (m *Matcher) requiresValue() bool {
	return m.kind == kindValues && !m.negated && !slices.Contains(m.values, "")
}

// NewIndex indexes the entries.
func NewIndex[T any](entries []Entry[T]) *Index[T] {
	uses := make(map[matcherKey]int)
	for _, e := range entries {
		for _, m := range e.Set.matchers {
			uses[m.key()]++
		}
	}
	x := &Index[T]{}
	var chosen []*Matcher
	items := make(map[matcherKey][]T)
	for _, e := range entries {
		m := e.Set.mostSelective(uses)
		if m == nil {
			x.unindexed = append(x.unindexed, e.Item)
			continue
		}
		if items[m.key()] == nil {
			chosen = append(chosen, m)
		}
		items[m.key()] = append(items[m.key()], e.Item)
	}
	byName := make(map[string]*nameIndex[T])
	for _, m := range chosen {
		n := byName[m.Name]
		if n == nil {
			n = &nameIndex[T]{name: m.Name, byValue: make(map[string][]T)}
			byName[m.Name] = n
			x.names = append(x.names, n)
		}
		if m.requiresValue() {
			for _, value := range m.values {
				n.byValue[value] = append(n.byValue[value], items[m.key()]...)
			}
		} else {
			n.expressions = append(n.expressions, expressionItems[T]{m.required.pairs(), *m.required, items[m.key()]})
		}
	}
	return x
}

// scanPenalty is how many times rarer than an equality a regular expression must be for the index to
// prefer it. Every lookup pays for an expression, but an equality that many sets share, such as
// env="prod", rules out nothing.
const scanPenalty = 64

// mostSelective returns the matcher under which to file the set, or nil. uses counts the sets that
// have each matcher.
func (s Set) mostSelective(uses map[matcherKey]int) *Matcher {
	var best *Matcher
	var bestCost int
	for _, m := range s.matchers {
		var cost int
		switch {
		case m.requiresValue():
			cost = uses[m.key()]
		case m.Type == labels.MatchRegexp && m.required != nil:
			cost = uses[m.key()] * scanPenalty
		default:
			continue
		}
		if best == nil || cost < bestCost {
			best, bestCost = m, cost
		}
	}
	return best
}

// AppendCandidates appends the items whose sets can match ls, in no particular order. The caller
// must still match each set.
func (x *Index[T]) AppendCandidates(dst []T, ls alert.Labels) []T {
	for _, n := range x.names {
		if value, ok := ls.Lookup(n.name); ok {
			dst = n.appendCandidates(dst, value)
		}
	}
	return append(dst, x.unindexed...)
}

func (n *nameIndex[T]) appendCandidates(dst []T, value string) []T {
	dst = append(dst, n.byValue[value]...)
	if len(n.expressions) == 0 {
		return dst
	}
	value = fold(value)
	pairs := pairsOf(value)
	for i := range n.expressions {
		if e := &n.expressions[i]; e.pairs&^pairs == 0 && e.required.foundIn(value) {
			dst = append(dst, e.items...)
		}
	}
	return dst
}

// MayHaveCandidates returns false only if AppendCandidates would append nothing. It is cheaper,
// because it does not scan the regular expressions.
func (x *Index[T]) MayHaveCandidates(ls alert.Labels) bool {
	return len(x.unindexed) > 0 || slices.ContainsFunc(x.names, func(n *nameIndex[T]) bool {
		value, ok := ls.Lookup(n.name)
		return ok && (len(n.expressions) > 0 || n.byValue[value] != nil)
	})
}
