package model

import "slices"

// TimedKinds lists the kinds of the timed records: acknowledgements and overrides. A timed record is
// in effect until a given time, and its only possible change is an earlier end. Copies can
// therefore be merged in any order. So timed records are accepted without a quorum, exchanged with
// a partner cluster, and imported by a joining node. After their end, they are kept as history.
var TimedKinds = []RecordKind{RecordAck, RecordOverride}

// IsTimed reports whether k is one of TimedKinds.
func (k RecordKind) IsTimed() bool { return slices.Contains(TimedKinds, k) }

// Lifetime holds the fields that all timed records have. See [Ack] for their meaning.
type Lifetime struct {
	ID, By, EndedBy string
	Until           Millis
}

// LifetimeOf decodes a timed record. It returns an error for any other kind.
func LifetimeOf(r Record) (Lifetime, error) {
	switch r.Kind {
	case RecordAck:
		a, err := AckOf(r)
		return Lifetime{ID: a.ID, By: a.By, EndedBy: a.EndedBy, Until: a.Until}, err
	case RecordOverride:
		o, err := OverrideOf(r)
		return Lifetime{ID: o.ID, By: o.By, EndedBy: o.EndedBy, Until: o.Until}, err
	default:
		return Lifetime{}, Errorf(ErrInvalid, "a record of the kind %s has no end", r.Kind)
	}
}

// IsOver reports whether the record has ended by the given time. A record that a user has ended is
// over even on a node whose clock is behind.
func (l Lifetime) IsOver(now Millis) bool { return l.EndedBy != "" || now >= l.Until }

// EndsSooner reports whether the timed record r should replace old, another copy of it, because a
// user ended it sooner. Copies thus converge on the earliest end, in whichever order they are
// merged.
func EndsSooner(r, old Record) bool {
	l, err := LifetimeOf(r)
	if err != nil || l.EndedBy == "" {
		return false
	}
	was, err := LifetimeOf(old)
	return err != nil || was.EndedBy == "" || l.Until < was.Until
}
