package alert

import (
	"iter"
	"maps"
	"slices"
)

// Annotations is an immutable set of annotations, sorted by name. The zero value is empty.
type Annotations struct {
	// list holds each annotation as a separate Labels of one pair, so that alerts can share
	// annotations individually. Sharing saves memory because annotations are long, and many are the
	// same for all alerts of a rule.
	list []Labels
}

// NewAnnotations returns the annotations in m.
func NewAnnotations(m map[string]string) (as Annotations) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		as.list = append(as.list, appendLabel(newBuilder(), name, m[name]).labels())
	}
	return as
}

// Get returns the value of the named annotation, or "" if there is none.
func (as Annotations) Get(name string) string {
	for _, pair := range slices.Backward(as.list) { // search backward, because the usual names, "summary" and PathAnnotation, sort late
		if n, v := pair.first(); n == name {
			return v
		} else if n < name {
			break
		}
	}
	return ""
}

// All iterates over the annotations in order of their names.
func (as Annotations) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, pair := range as.list {
			if !yield(pair.first()) {
				return
			}
		}
	}
}

// Len returns the number of annotations.
func (as Annotations) Len() int { return len(as.list) }

// Size returns the total length of all names and values, in bytes.
func (as Annotations) Size() (n int) {
	for name, value := range as.All() {
		n += len(name) + len(value)
	}
	return n
}

// Map returns the annotations as a new map.
func (as Annotations) Map() map[string]string { return maps.Collect(as.All()) }

// Equal reports whether both sets have the same names and values.
func (as Annotations) Equal(o Annotations) bool { return slices.Equal(as.list, o.list) }

// AppendJSON appends the annotations as a JSON object.
func (as Annotations) AppendJSON(dst []byte) []byte {
	dst = append(dst, '{')
	for i, pair := range as.list {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, pair.json()...)
	}
	return append(dst, '}')
}
