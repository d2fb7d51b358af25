package history

import (
	"slices"
	"sort"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/ack"
	"tocsin/fsm/model"
)

// addEvents fills in the events and the muted periods of a run.
func (b *builder) addEvents(r *Run, s *span) {
	r.Events = make([]Event, 0, len(s.deliveries)+1)
	for _, part := range s.parts() {
		r.addDeliveries(part)
		r.Events = append(r.Events, part.reroutes...)
	}
	b.addAcks(r, s)
	b.findUnacked(r, s)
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

// addAcks adds the acknowledgements that were made during the run, and that name its group or one of
// its known alerts.
func (b *builder) addAcks(r *Run, s *span) {
	// The source reports an end some time after it. An unknown end may be much later.
	latest := s.end + minute
	if r.EndUnknown {
		latest = s.end + maxGap
	}
	acks := b.src.Acks
	for _, a := range acks[sort.Search(len(acks), func(i int) bool { return acks[i].At <= latest }):] {
		if a.At < s.start {
			return
		}
		isLater := a.At > s.end && a.Newest > s.end
		if isLater || !slices.ContainsFunc(a.Groups, s.hasID) && !a.Alerts.Intersects(r.Hashes) {
			continue
		}
		r.Events = append(r.Events, Event{Kind: Acknowledged, At: a.At.Time(), Ack: a})
		if r.EndUnknown && a.At.Time().After(r.End) {
			r.End = a.At.Time()
		}
		if !a.IsActive(b.now) && (s.open || a.Until < s.end) {
			r.Events = append(r.Events, Event{Kind: AckEnded, At: a.Until.Time(), Ack: a})
		}
	}
}

// findUnacked sets UnackedSince and PartlyAcked. An acknowledgement covers only the alerts that it
// names, so the events alone do not tell whether the whole run is acknowledged.
func (b *builder) findUnacked(r *Run, s *span) {
	var acks []*model.Ack
	for i := range r.Events {
		if e := &r.Events[i]; e.Kind == Acknowledged {
			acks = append(acks, e.Ack)
		}
	}
	if !s.open || len(acks) == 0 {
		return
	}
	first := forever
	var anyAcked, anyLostAck bool
	for _, a := range s.live.Alerts {
		if a.Alert.Resolved(b.src.Now) || a.Status.State == dispatcher.StateSuppressed {
			continue
		}
		start := model.MillisOf(alert.Time(a.Alert.StartsAt))
		since, acked := start, false
		for _, x := range acks {
			if start <= x.Newest && x.Alerts.Has(a.Alert.Hash) {
				since, acked = max(since, ack.For(x, a.Alert).Until), acked || ack.Covers(x, a.Alert, b.now)
			}
		}
		anyAcked = anyAcked || acked
		if !acked {
			first = min(first, since, b.now)
			wasAcked := slices.ContainsFunc(acks, func(x *model.Ack) bool { return x.Alerts.Has(a.Alert.Hash) })
			anyLostAck = anyLostAck || wasAcked
		}
	}
	if first != forever {
		r.UnackedSince, r.PartlyAcked = first.Time(), anyAcked || !anyLostAck
	}
}
