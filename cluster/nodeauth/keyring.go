package nodeauth

import (
	"fmt"
	"slices"
)

// Ring holds the cluster key and, during a rotation, its replacement. One key is in use, and all are
// accepted. A rotation proceeds in steps, so that two nodes that are one step apart can always
// communicate:
//
//	add the new key → all nodes accept it → use it → all nodes use it → drop the old key
//
// The methods do not modify the receiver.
type Ring struct {
	// Keys is ordered oldest first.
	Keys []Key `json:"items"`
	// Using is the ID of the key in use.
	Using string `json:"using"`
}

// NewRing returns a ring with one random key.
func NewRing() Ring {
	k := NewKey()
	return Ring{Keys: []Key{k}, Using: k.ID}
}

// Report lists the IDs of the keys that a node accepts, and of the key that it uses.
type Report struct {
	Accepts []string `json:"accepts"`
	Uses    string   `json:"uses"`
}

// Report returns the report of a node that has r.
func (r Ring) Report() Report {
	report := Report{Uses: r.Using}
	for _, k := range r.Keys {
		report.Accepts = append(report.Accepts, k.ID)
	}
	return report
}

// current returns the key in use, or an error that wraps ErrMalformed.
func (r Ring) current() (Key, error) {
	i := slices.IndexFunc(r.Keys, func(k Key) bool { return k.ID == r.Using && len(k.Secret) > 0 })
	if i < 0 {
		return Key{}, fmt.Errorf("%w key ring: the key in use is missing", ErrMalformed)
	}
	return r.Keys[i], nil
}

// IsRotating reports whether a rotation is in progress.
func (r Ring) IsRotating() bool { return len(r.Keys) > 1 }

// Rotate returns a ring that starts a rotation to a new random key. It reports false if a rotation is
// already in progress.
func (r Ring) Rotate() (Ring, bool) {
	if r.IsRotating() {
		return r, false
	}
	return Ring{Keys: append(slices.Clone(r.Keys), NewKey()), Using: r.Using}, true
}

// Advance returns the ring after the next step of a rotation, and whether the reports of all nodes
// allow that step. If they do not, it returns r.
func (r Ring) Advance(reports ...Report) (next Ring, ok bool) {
	if !r.IsRotating() {
		return r, false
	}
	newest := r.Keys[len(r.Keys)-1]
	next = Ring{Keys: r.Keys, Using: newest.ID}
	isBehind := func(n Report) bool { return !slices.Contains(n.Accepts, newest.ID) }
	if r.Using == newest.ID {
		next.Keys = []Key{newest}
		isBehind = func(n Report) bool { return n.Uses != newest.ID }
	}
	if slices.ContainsFunc(reports, isBehind) {
		return r, false
	}
	return next, true
}

// Step describes the condition that a rotation is waiting for. It returns "" if there is no rotation.
func (r Ring) Step() string {
	switch {
	case !r.IsRotating():
		return ""
	case r.Using == r.Keys[len(r.Keys)-1].ID:
		return "waiting until all nodes use the new key"
	default:
		return "waiting until all nodes accept the new key"
	}
}

// Encode returns the stored form of r.
func (r Ring) Encode() []byte { return encode(r) }

// ParseRing parses the output of Ring.Encode. Errors wrap ErrMalformed.
func ParseRing(b []byte) (Ring, error) {
	var r Ring
	if err := decode(b, &r, "key ring"); err != nil {
		return Ring{}, err
	}
	_, err := r.current()
	return r, err
}
