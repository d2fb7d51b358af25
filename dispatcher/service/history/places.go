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
		if !d.Subject.First { // the first record has been deleted
			return nil
		}
		return r.WhereOf(d)
	}
	return nil
}

// WhereOf returns where the alerts of a notification fired, or nil if its record does not describe them.
func (r *Run) WhereOf(d *model.Delivery) describe.Location {
	if d.Subject == nil {
		return nil
	}
	if len(d.Subject.Where) > 0 {
		return d.Subject.Where
	}
	return describe.Place(r.leadOf(d.Subject))
}

// leadOf returns the first alert of a subject, or nil if the run does not know it.
func (r *Run) leadOf(s *model.Subject) []*alert.Alert {
	if len(s.Alerts) > 0 {
		if i := slices.Index(r.AlertHashes, s.Alerts[0].Hash); i >= 0 {
			return []*alert.Alert{{Labels: r.Alerts[i]}}
		}
	}
	return nil
}

// OtherPlaces returns where the run's rule has fired, apart from the alerts that Where is known to count. If
// alerts came and went, Where is only about those of the peak, or about those that fire now.
func (r *Run) OtherPlaces() (places []describe.Location) {
	if r.Open {
		for _, ls := range r.Alerts[len(r.Firing):] {
			if ls.Get("alertname") == r.Name {
				places = append(places, describe.Place([]*alert.Alert{{Labels: ls}}))
			}
		}
		return places
	}
	peak, anyEnded := uint32(describe.MaxNamed), false
	for i := range r.Events {
		d := r.Events[i].Delivery
		if d == nil {
			continue
		}
		anyEnded = anyEnded || d.Resolved > 0
		if d.Subject == nil || !d.Subject.First && d.Reason != model.ReasonNewAlerts {
			continue
		}
		switch lead := r.leadOf(d.Subject); {
		case lead != nil && lead[0].Name() != r.Name:
		case d.Firing > peak && !anyEnded: // the group has only grown
			peak, places = d.Firing, nil
		case d.Firing <= describe.MaxNamed:
			places = append(places, r.WhereOf(d))
		case !slices.Equal(d.Subject.Where, r.Where) && (anyEnded || d.Reason == model.ReasonNewAlerts):
			places = append(places, describe.Place(lead))
		}
	}
	return places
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
