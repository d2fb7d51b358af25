package match

import (
	"cmp"
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
)

// Set is a list of matchers that must all match. The zero Set matches everything. A Set is
// immutable and safe for concurrent use.
type Set struct {
	// matchers are sorted by work, so that a cheap mismatch skips the expensive ones.
	matchers []*Matcher
}

// NewSet returns a set of the given matchers, which must not be modified afterwards.
func NewSet(ms []*labels.Matcher) Set { return SetOf(CompileAll(ms)) }

// SetOf is like NewSet, for compiled matchers. It takes over the slice.
func SetOf(all []*Matcher) Set {
	slices.SortStableFunc(all, func(a, b *Matcher) int { return cmp.Compare(a.work, b.work) })
	return Set{all}
}

// Match reports whether all matchers match ls.
func (s Set) Match(ls alert.Labels) bool {
	for _, m := range s.matchers {
		if !m.Matches(ls.Get(m.Name)) {
			return false
		}
	}
	return true
}
