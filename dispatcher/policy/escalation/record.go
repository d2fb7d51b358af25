package escalation

import (
	"cmp"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Record is what the ledger and the history keep about a message.
type Record struct {
	// Data holds the values to add to the integration's data if the message is delivered.
	Data model.Data
	// TimerStart is what the ledger keeps instead if the attempt fails. It is 0 if the timer is stopped.
	TimerStart model.Millis
	// Rotation and Escalation are the fields of model.Delivery.
	Rotation   string
	Escalation *model.Escalation
}

// Record returns the record of a message about the firing alerts. reminds is set if the target's
// Gate had a Reminder.
func (g *Group) Record(to *Target, firing model.AlertSet, reminds bool) Record {
	s := to.Stage
	var (
		start model.Millis
		timer Timer
	)
	if recordsTimer(s) {
		start, timer = g.timerStart(reminds)
	}
	if s == nil {
		return Record{Data: g.withTimer(nil, start, &timer), TimerStart: start}
	}
	r, o := Record{Data: to.Known.Data, TimerStart: start}, g.Opening(s, firing)
	if !g.IsOpen(&o) {
		if len(firing) > 0 { // a partly resolved notification reaches the member on call too
			r.Rotation = g.Shifts.onCallFor(s)
		}
		return r
	}
	if len(to.Known.Must) == 0 {
		r.Data = nil
	}
	if o.Trigger.Member == s.Receiver {
		from := g.Shifts.start(&o.Trigger)
		since := cmp.Or(g.notifiedInStreak(&to.Known, from), max(from, g.wall(model.Sooner(to.FailingSince, g.Now.Mono))))
		r.Rotation, r.Data = o.Trigger.Rotation, withTime(r.Data, onCallDatum, since)
	}
	if s.IsMember() { // even if reached in another way, because the timer is read from all members
		r.Data = g.withTimer(r.Data, start, &timer)
	}
	if o.Trigger.IsFirstLine() {
		if level, due := g.escalatesToFirstLine(s, &to.Known, firing); due {
			o = level
		}
	}
	if !o.Trigger.IsFirstLine() {
		r.Escalation = g.explain(&o, firing, reminds)
		r.Data = withTime(r.Data, escalatedDatum, max(g.tickMillis(), g.causedAt(&o)))
	}
	return r
}

// recordsTimer reports whether the entries of a stage, or of the route's receiver if s is nil, have the timer.
func recordsTimer(s *Stage) bool { return s == nil || s.IsMember() }

// timerStart returns the start of the timer for a message, or 0 if it is stopped, and the timer. A
// reminder starts the timer.
func (g *Group) timerStart(reminds bool) (model.Millis, Timer) {
	t := g.NextTimer(g.Timer)
	if reminds && Escalates(g.Stages) {
		return cmp.Or(t.since, g.tickMillis()), t
	}
	return t.since, t
}

// withTimer adds the start of the timer and its streaks to data.
func (g *Group) withTimer(data model.Data, since model.Millis, t *Timer) model.Data {
	if !Escalates(g.Stages) {
		return data
	}
	data = withTime(withTime(data, streakDatum, t.levelsSince()), streakSeenDatum, max(t.seen, since))
	data = withDatum(data, streaksAsDatum(t.allStreaks()))
	return withTime(withTime(data, timerDatum, since), timerAsOfDatum, g.tickMillis())
}

// explain says why an open stage is notified.
func (g *Group) explain(o *Opening, firing model.AlertSet, opens bool) *model.Escalation {
	t := &o.Trigger
	e := &model.Escalation{Fallback: t.Fallback, From: t.From, After: model.Seconds(t.After.Seconds())}
	if t.Fallback {
		e.Failing = g.failingTypes(t)
	} else {
		e.PartlyAcked, e.EndedAckBy = slices.ContainsFunc(firing, g.Facts.IsAcked), g.endedAckBy(firing)
	}
	if opens {
		e.Since = g.causedAt(o)
	}
	return e
}

// endedAckBy returns the author of the acknowledgement of these alerts that expired last, or "".
func (g *Group) endedAckBy(firing model.AlertSet) (author string) {
	var last time.Time
	for _, h := range firing {
		if a, _ := g.Facts.Alert(h); a.AckEnd.After(model.MaxTime(last, a.StartsAt)) && !a.AckEnd.After(g.Tick.Wall) {
			author, last = a.AckedBy, a.AckEnd
		}
	}
	return author
}
