package history

import (
	"cmp"
	"slices"
	"sort"

	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// Acks returns the acknowledgements that were made during the run, and that name its group or one of its known
// alerts, newest first. Unlike the events, they are available to Query.Match.
func (r *Run) Acks() (own []*model.Ack) {
	s, acks := r.span, r.allAcks
	for _, a := range acks[sort.Search(len(acks), func(i int) bool { return acks[i].At <= r.lastAckTime() }):] {
		if a.At < s.start {
			break
		}
		isLater := a.At > s.end && a.Newest > s.end
		if !isLater && (slices.ContainsFunc(a.Groups, s.hasID) || a.Alerts.Intersects(r.Hashes)) {
			own = append(own, a)
		}
	}
	return own
}

// lastAckTime returns the last time at which a user may have seen the run fire. The source reports an end some
// time after it, and an unknown end may be much later.
func (r *Run) lastAckTime() model.Millis {
	if r.EndUnknown {
		return r.span.end + maxGap
	}
	return r.span.end + minute
}

// addAcks adds the events of the run's acknowledgements. It returns those, newest first.
func (b *builder) addAcks(r *Run, s *span) []*model.Ack {
	added := r.Acks()
	if r.EndUnknown && len(added) > 0 {
		r.End = latest(r.End, added[0].At.Time())
	}
	// The records of one action become neighbors, and the one that lasts longest comes first.
	slices.SortStableFunc(added, func(x, y *model.Ack) int {
		return cmp.Or(cmp.Compare(y.At, x.At), cmp.Compare(x.By, y.By), cmp.Compare(y.Until, x.Until))
	})
	for i, a := range added {
		isPart := i > 0 && actionOf(a) == actionOf(added[i-1])
		if !isPart {
			r.Events = append(r.Events, Event{Kind: Acknowledged, At: a.At.Time(), Ack: a})
		} else if a.Until == added[i-1].Until {
			continue
		}
		// Users end only the acknowledgements of firing alerts.
		showsFiring := r.EndUnknown && a.EndedBy != "" && a.Until <= r.lastAckTime()
		if showsFiring && a.Until.Time().After(r.End) {
			r.End = a.Until.Time()
		}
		if !a.IsActive(b.now) && (s.open || a.Until < s.end || showsFiring) {
			r.Events = append(r.Events, Event{Kind: AckEnded, At: a.Until.Time(), Ack: a, Partly: isPart})
		}
	}
	return added
}

// ackAction identifies what a user did. Ending an acknowledgement for some of its alerts divides it into
// several records, which keep the author and the time.
type ackAction struct {
	by string
	at model.Millis
}

func actionOf(a *model.Ack) ackAction { return ackAction{a.By, a.At} }

// findUnacked sets Unacked and PartlyAcked. An acknowledgement covers only the alerts that it
// names, so the events alone do not tell whether the whole run is acknowledged. The events must be sorted,
// and acks newest first.
func (b *builder) findUnacked(r *Run, s *span, acks []*model.Ack) {
	firings, isComplete := b.firings(r, s)
	muted := s.mutedIntervals()
	var unacked []interval
	var anyAcked, anyUnacked, anyLostAck bool // of the alerts that fire now
	for _, f := range firings {
		if f.isMuted {
			continue
		}
		c := b.coverageOf(f, acks)
		f.from = min(f.from, b.now)
		rest := f.without(append(c.times, muted[f.alert]...))
		// An acknowledgement that is still active ends in the future.
		rest = slices.DeleteFunc(rest, func(i interval) bool { return i.from > b.now })
		unacked = append(unacked, rest...)
		if f.until == forever {
			isUnacked := len(rest) > 0 && rest[len(rest)-1].until == forever
			anyAcked = anyAcked || !isUnacked
			anyUnacked = anyUnacked || isUnacked
			anyLostAck = anyLostAck || isUnacked && c.isNamed
		}
	}
	isSettled := s.open && !anyUnacked
	if !isComplete {
		shown := b.unackedByRecords(r, acks, union(slices.Clone(unacked)))
		if n := len(shown) - 1; n >= 0 && isSettled {
			shown[n].until = min(shown[n].until, s.lastDelivery(), b.now)
		}
		unacked = append(unacked, shown...)
	}
	r.Unacked = periodsOf(union(unacked))
	if anyUnacked {
		r.PartlyAcked = anyAcked || !anyLostAck
	} else {
		r.PartlyAcked = b.wasPartlyAcked(r, acks)
	}
}

// coverage describes the acknowledgements of one firing.
type coverage struct {
	times []interval
	// isNamed is set if one is about any firing of the alert.
	isNamed bool
}

func (b *builder) coverageOf(f firing, acks []*model.Ack) (c coverage) {
	for _, a := range acks {
		if !a.Alerts.Has(f.alert) {
			continue
		}
		c.isNamed = true
		if f.start > a.Newest {
			continue
		}
		// This node learns of an end some time after it, and the alert is acknowledged until then.
		if ended := ack.AfterResolution(a, f.alert); f.from > ended.Until || f.until-ended.Until > minute {
			a = ended
		}
		c.times = append(c.times, b.cover(a))
	}
	return c
}

// cover returns when an acknowledgement was in effect. It may come from a node whose clock is ahead.
func (b *builder) cover(a *model.Ack) interval {
	if a.IsActive(b.now) {
		return interval{min(a.At, b.now), a.Until}
	}
	return interval{min(a.At, b.now), min(a.Until, b.now)}
}

// mutedIntervals returns when this node saw each alert muted, up to the last change that ended that.
func (s *span) mutedIntervals() map[model.AlertHash][]interval {
	all := make(map[model.AlertHash][]interval)
	for _, part := range s.parts() {
		for _, a := range part.muted {
			for i, c := range a.changes {
				until := a.end
				if i+1 < len(a.changes) {
					until = model.MillisOf(a.changes[i+1].At)
				}
				if from := model.MillisOf(c.At); c.Kind != statelog.Unmuted && from < until {
					all[c.Hash] = append(all[c.Hash], interval{from, until})
				}
			}
		}
	}
	return all
}

// unackedByRecords finds the events that show an unacknowledged alert, except notifications during known. A
// record does not tell which alerts have ended, so each interval lasts until the next acknowledgement.
func (b *builder) unackedByRecords(r *Run, acks []*model.Ack, known []interval) (shown []interval) {
	lastAck := forever
	for _, e := range r.Events {
		isOpen := len(shown) > 0 && shown[len(shown)-1].until == forever
		switch d := e.Delivery; {
		case e.Kind == Acknowledged:
			lastAck = e.Ack.At
			if isOpen {
				shown[len(shown)-1].until = lastAck
			}
		case e.Partly && !isOpen:
			shown = append(shown, interval{e.Ack.Until, forever})
		case isOpen || !e.Kind.IsNotification() || d.Firing == 0 || began(d) <= lastAck:
		case slices.ContainsFunc(known, func(i interval) bool { return i.contains(began(d)) }):
		case b.showsUnacked(&e, acks):
			shown = append(shown, interval{began(d), forever})
		}
	}
	return shown
}

// showsUnacked reports whether acknowledgements were in effect at a notification, but not for all its alerts.
func (b *builder) showsUnacked(e *Event, acks []*model.Ack) bool {
	isInEffect := func(a *model.Ack) bool { return b.cover(a).contains(began(e.Delivery)) }
	if !slices.ContainsFunc(acks, isInEffect) {
		return false
	}
	return e.Kind == Escalated && !b.missedAck(e.Delivery, acks) || b.exceedsAcks(e.Delivery, acks)
}

// exceedsAcks reports whether the record of a notification shows an alert that was not acknowledged then.
func (b *builder) exceedsAcks(d *model.Delivery, acks []*model.Ack) bool {
	var covered model.AlertSet
	for _, a := range acks {
		hasEnded := func(h model.AlertHash) bool {
			at, ok := a.ResolvedAt(h)
			return ok && began(d)-at > minute
		}
		if b.cover(a).contains(began(d)) {
			covered = covered.Union(slices.DeleteFunc(slices.Clone(a.Alerts), hasEnded))
		}
	}
	if int(d.Firing) > len(covered) || d.Escalation != nil && d.Escalation.PartlyAcked && d.Escalation.Since != 0 {
		return true
	}
	return d.Subject != nil && slices.ContainsFunc(d.Subject.Alerts, func(a model.SubjectAlert) bool {
		// The alert started no earlier than the oldest one of the group.
		f := firing{interval: interval{d.Subject.Start, forever}, alert: a.Hash, start: d.Subject.Start}
		return !slices.ContainsFunc(b.coverageOf(f, acks).times, func(i interval) bool { return i.contains(began(d)) })
	})
}
