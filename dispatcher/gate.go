package dispatcher

import (
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// situation returns the view as NeedsUpdate wants it for this delivery.
func (d *delivery) situation(v *view, ignoreTimeouts bool, base *model.Entry) Situation {
	s := v.situation(d.to.SendResolved(), ignoreTimeouts, base)
	s = d.withoutOutdated(v, s, base)
	return d.gated(v, d.forwarded(v, s, base), base)
}

// gated applies the gate of a further receiver or of a ping. A closed gate holds back new
// alerts and repeats. It never holds back the end of an alert that the receiver knows of.
func (d *delivery) gated(v *view, s Situation, base *model.Entry) Situation {
	if d.stage != nil {
		s.Resolved = s.Resolved.Intersect(base.Must.Union(base.Maybe))
	}
	if !d.gateOpen(v, s.Firing) {
		news := s.Firing.Minus(base.Must)
		s.Firing, s.Muted, s.Acked = s.Firing.Minus(news), s.Muted.Union(news), true
	}
	return s
}

func (d *delivery) gateOpen(v *view, firing model.AlertSet) bool {
	switch {
	case d.stage != nil:
		at, _ := d.stage.opens(v, firing)
		return !at.IsZero() && !at.After(v.tick)
	case d.group.ping != nil:
		return d.group.epoch.pingHeld(d.group.ping) == ""
	default:
		return true
	}
}

// only returns n with no alerts but those that a message about s has.
func (n narrowed) only(s Situation) narrowed {
	if len(s.Firing)+len(s.Resolved) == len(n.alerts) {
		return n
	}
	n.muted, n.firing, n.resolved = n.muted.Union(n.firing.Minus(s.Firing)), s.Firing, s.Resolved
	n.alerts = slices.DeleteFunc(n.alerts, func(t notify.MessageAlert) bool {
		return !s.Firing.Has(t.Alert.Hash) && !s.Resolved.Has(t.Alert.Hash)
	})
	return n
}

// escalationAnnotation tells a further receiver why it is notified.
const escalationAnnotation = "escalation"

// explain adds that annotation to the alerts of a message.
func (s *Stage) explain(v *view, firing model.AlertSet, alerts []notify.MessageAlert) {
	at, why := s.opens(v, firing)
	if at.IsZero() || at.After(v.tick) {
		return
	}
	for i := range alerts {
		a := *alerts[i].Alert
		annotations := a.Annotations.Map()
		annotations[escalationAnnotation] = why.String()
		a.Annotations = alert.NewAnnotations(annotations)
		alerts[i].Alert = &a
	}
}
