package history

import (
	"slices"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// addEvents fills in the events and the periods of a run.
func (b *builder) addEvents(r *Run, s *span) {
	r.Events = make([]Event, 0, len(s.deliveries)+1)
	for _, part := range s.parts() {
		r.addDeliveries(part)
		r.Events = append(r.Events, part.reroutes...)
	}
	acks := b.addAcks(r, s)
	r.Muted = b.mutedPeriods(r, s)
	for _, m := range r.Muted {
		if m.Silence != nil {
			r.Events = append(r.Events, Event{Kind: Silenced, At: m.From, Silence: m.Silence})
		}
	}
	if s.ended {
		r.Events = append(r.Events, Event{Kind: Ended, At: r.End})
	}
	slices.SortStableFunc(r.Events, func(a, b Event) int { return a.At.Compare(b.At) })
	r.Gaps = b.gaps(r, s)
	if len(acks) > 0 {
		r.Answer = b.findAnswer(r, acks)
		b.findUnacked(r, s, acks)
	}
}

func (r *Run) addDeliveries(s *span) {
	var escalatedAt map[string]model.Millis // by receiver
	for _, d := range s.deliveries {
		kind := Notified
		switch last, again := escalatedAt[d.Key.Receiver]; {
		case d.Outcome == model.OutcomeEnded || isRefresh(d):
			continue
		case d.Outcome != model.OutcomeSent:
			kind = Failed
		case notify.IsForward(d.Key.Integration):
			kind = Forwarded
		case d.Firing == 0:
			kind = NotifiedResolved
		// The receiver's other integrations have the same cause, and are no further escalation.
		case d.Escalation != nil && (!again || d.Escalation.Since > last):
			kind = Escalated
			if d.Escalation.Fallback {
				kind = FellBack
			}
			if escalatedAt == nil {
				escalatedAt = make(map[string]model.Millis)
			}
			escalatedAt[d.Key.Receiver] = d.At
		}
		r.Events = append(r.Events, Event{Kind: kind, At: d.At.Time(), Delivery: d})
	}
}
