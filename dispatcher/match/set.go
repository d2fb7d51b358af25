package match

import (
	"cmp"
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Set is a list of matchers that must all match. The zero Set matches everything. A Set is
// immutable and safe for concurrent use.
type Set struct {
	// matchers are sorted by work, so that a cheap mismatch skips the expensive ones.
	matchers []weightedMatcher
}

type weightedMatcher struct {
	*labels.Matcher
	work Work
}

// NewSet returns a set of the given matchers, which must not be modified afterwards.
func NewSet(ms []*labels.Matcher) Set {
	all := make([]weightedMatcher, len(ms))
	for i, m := range ms {
		all[i] = weightedMatcher{m, WorkOf(m)}
	}
	slices.SortStableFunc(all, func(a, b weightedMatcher) int { return cmp.Compare(a.work, b.work) })
	return Set{all}
}

// Match reports whether all matchers match ls, using a new Budget.
func (s Set) Match(ls alert.Labels) bool { return s.MatchWithin(new(Budget), ls) }

// MatchWithin is like Match, but charges b, which several sets may share.
func (s Set) MatchWithin(b *Budget, ls alert.Labels) bool {
	for _, m := range s.matchers {
		if value := ls.Get(m.Name); !b.Allow(m.work, value) || !m.Matches(value) {
			return false
		}
	}
	return true
}

// requiredLabels returns the labels that every matching alert must have.
func (s Set) requiredLabels() []model.Pair {
	var out []model.Pair
	for _, m := range s.matchers {
		if m.Type == labels.MatchEqual && m.Value != "" {
			out = append(out, model.Pair{Name: m.Name, Value: m.Value})
		}
	}
	return out
}
