package model

import (
	"encoding/binary"
	"iter"
	"slices"

	"tocsin/fsm/wire"
)

// AlertSet is a set of alerts, sorted in ascending order without duplicates. nil is the empty set.
// Sets are immutable: operations return new sets, which may share memory with their operands.
type AlertSet []AlertHash

// NewAlertSet returns the set of hashes, which may be in any order and contain duplicates.
func NewAlertSet(hashes ...AlertHash) AlertSet {
	if len(hashes) == 0 {
		return nil
	}
	s := slices.Clone(hashes)
	slices.Sort(s)
	return AlertSet(slices.Compact(s))
}

// MarshalBinary encodes each hash as eight little-endian bytes.
func (s AlertSet) MarshalBinary() ([]byte, error) {
	b := make([]byte, 0, 8*len(s))
	for _, h := range s {
		b = binary.LittleEndian.AppendUint64(b, uint64(h))
	}
	return b, nil
}

// UnmarshalBinary decodes the result of MarshalBinary. It returns wire.ErrMalformed if the hashes
// are not strictly ascending.
func (s *AlertSet) UnmarshalBinary(b []byte) error {
	if len(b)%8 != 0 {
		return wire.ErrMalformed
	}
	set := slices.Grow(AlertSet(nil), len(b)/8)
	for ; len(b) > 0; b = b[8:] {
		h := AlertHash(binary.LittleEndian.Uint64(b))
		if len(set) > 0 && h <= set[len(set)-1] {
			return wire.ErrMalformed
		}
		set = append(set, h)
	}
	*s = set
	return nil
}

// Has reports whether h is in s.
func (s AlertSet) Has(h AlertHash) bool {
	_, ok := slices.BinarySearch(s, h)
	return ok
}

// Equal reports whether both sets have the same members.
func (s AlertSet) Equal(o AlertSet) bool { return slices.Equal(s, o) }

// SubsetOf reports whether every member of s is in o.
func (s AlertSet) SubsetOf(o AlertSet) bool {
	if len(s) > len(o) {
		return false
	}
	for _, inO := range s.withMembership(o) {
		if !inO {
			return false
		}
	}
	return true
}

// Intersects reports whether s and o have a member in common. It is fast if either set is small.
func (s AlertSet) Intersects(o AlertSet) bool {
	if len(s) > len(o) {
		s, o = o, s
	}
	return slices.ContainsFunc(s, o.Has)
}

// Intersect returns the members of both s and o.
func (s AlertSet) Intersect(o AlertSet) AlertSet { return s.filter(o, true) }

// Minus returns the members of s that are not in o.
func (s AlertSet) Minus(o AlertSet) AlertSet { return s.filter(o, false) }

// Union returns the members of s or o.
func (s AlertSet) Union(o AlertSet) AlertSet {
	switch {
	case len(o) == 0:
		return s
	case len(s) == 0:
		return o
	}
	u := make(AlertSet, 0, len(s)+len(o))
	i, j := 0, 0
	for i < len(s) && j < len(o) {
		switch {
		case s[i] < o[j]:
			u = append(u, s[i])
			i++
		case s[i] > o[j]:
			u = append(u, o[j])
			j++
		default:
			u = append(u, s[i])
			i++
			j++
		}
	}
	u = append(u, s[i:]...)
	return append(u, o[j:]...)
}

// withMembership yields each member of s, and whether o contains it, in a single pass over both.
func (s AlertSet) withMembership(o AlertSet) iter.Seq2[AlertHash, bool] {
	return func(yield func(AlertHash, bool) bool) {
		j := 0
		for _, h := range s {
			for j < len(o) && o[j] < h {
				j++
			}
			if !yield(h, j < len(o) && o[j] == h) {
				return
			}
		}
	}
}

func (s AlertSet) filter(o AlertSet, keep bool) AlertSet {
	var out AlertSet
	for h, inO := range s.withMembership(o) {
		if inO == keep {
			out = append(out, h)
		}
	}
	return out
}
