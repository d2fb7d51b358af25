package match

import (
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Index finds the sets that can match an alert. Each set is indexed under one of the labels that it
// requires, such as team="db"; the index picks the label that the fewest sets require. T is the
// caller's identifier for a set. An Index is immutable.
type Index[T any] struct {
	names []valueIndex[T]
	// unindexed has the items whose sets require no label. They are always candidates.
	unindexed []T
}

// valueIndex has the items indexed under one label name, by label value. Index keeps its
// valueIndexes in a slice rather than a map, because there are only a few distinct names, even with
// many sets.
type valueIndex[T any] struct {
	name  string
	items map[string][]T
}

// Entry is a set and its identifier.
type Entry[T any] struct {
	Set  Set
	Item T
}

// NewIndex indexes the entries. Entries under the same label keep their order.
func NewIndex[T any](entries []Entry[T]) *Index[T] {
	counts := make(map[model.Pair]int)
	for _, e := range entries {
		for _, l := range e.Set.requiredLabels() {
			counts[l]++
		}
	}
	x, byName := &Index[T]{}, make(map[string]map[string][]T)
	for _, e := range entries {
		l, ok := rarest(e.Set.requiredLabels(), counts)
		if !ok {
			x.unindexed = append(x.unindexed, e.Item)
			continue
		}
		items := byName[l.Name]
		if items == nil {
			items = make(map[string][]T)
			byName[l.Name], x.names = items, append(x.names, valueIndex[T]{l.Name, items})
		}
		items[l.Value] = append(items[l.Value], e.Item)
	}
	return x
}

func rarest(required []model.Pair, counts map[model.Pair]int) (best model.Pair, ok bool) {
	for _, l := range required {
		if !ok || counts[l] < counts[best] {
			best, ok = l, true
		}
	}
	return best, ok
}

// AppendCandidates appends the items whose sets can match ls, in no particular order. The caller
// must still match each set.
func (x *Index[T]) AppendCandidates(dst []T, ls alert.Labels) []T {
	for _, n := range x.names {
		if value, ok := ls.Lookup(n.name); ok {
			dst = append(dst, n.items[value]...)
		}
	}
	return append(dst, x.unindexed...)
}

// HasCandidates reports whether AppendCandidates would append any item.
func (x *Index[T]) HasCandidates(ls alert.Labels) bool {
	return len(x.unindexed) > 0 || slices.ContainsFunc(x.names, func(n valueIndex[T]) bool { return n.items[ls.Get(n.name)] != nil })
}
