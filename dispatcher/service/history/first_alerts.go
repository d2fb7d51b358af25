package history

import (
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/fsm/model"
)

// FirstWhere returns where the run began to fire, or nil if that is unknown. Where is about its peak instead,
// or about the present. The records do not tell the alerts of the first notification apart.
func (r *Run) FirstWhere() describe.Location {
	if r.span != nil {
		if first := r.span.unnotifiedFirst(); len(first) > 0 {
			return describe.Place(first)
		}
	}
	if r.Count == 1 && len(r.Alerts) <= 1 {
		return r.Where
	}
	for _, e := range r.Events {
		d := e.Delivery
		if d == nil || d.Firing == 0 || d.Subject == nil || len(d.Subject.Alerts) == 0 {
			continue
		}
		i := slices.Index(r.AlertHashes, d.Subject.Alerts[0].Hash)
		switch {
		case !d.Subject.First: // the first record has been deleted
			return nil
		case len(d.Subject.Where) > 0 || i < 0:
			return d.Subject.Where
		default:
			return describe.Place([]*alert.Alert{{Labels: r.Alerts[i]}})
		}
	}
	return nil
}

// unnotifiedFirst returns the known alerts that began the span, and that its first notification lacks.
func (s *span) unnotifiedFirst() (first []*alert.Alert) {
	part := s
	if len(s.former) > 0 {
		part = s.former[0]
	}
	if len(part.deliveries) == 0 && part.live != nil {
		for _, a := range part.live.Alerts {
			if model.MillisOf(alert.Time(a.Alert.StartsAt)) <= s.start {
				first = append(first, a.Alert)
			}
		}
	}
	if len(first) > 0 {
		return first
	}
	for _, a := range part.muted {
		c := &a.changes[0]
		if model.MillisOf(c.StartsAt) <= s.start && (len(part.deliveries) == 0 || model.MillisOf(c.At) <= part.deliveries[0].FirstAt()) {
			first = append(first, &alert.Alert{Labels: c.Labels, Hash: c.Hash})
		}
	}
	return first
}
