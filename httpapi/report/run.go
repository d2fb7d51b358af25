package report

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
)

// Run is a run of the history, with the facts that a summary derives from its events.
type Run struct {
	*history.Run
	// Until is the run's end, or the current time if the run is open.
	Until time.Time
	// Notifications holds the first delivery of each notification of firing alerts in the period.
	Notifications []*history.Event
	// firstAttempt is when the first notification was attempted, or zero.
	firstAttempt time.Time
	// wentToOnCall is set if a notification was attempted to a member of a rotation, or as an escalation.
	wentToOnCall bool
	state        State
}

func newRun(h *history.Run, o *Options) *Run {
	r := &Run{Run: h, Until: h.End}
	if h.Open {
		r.Until = o.Now
	}
	phases := r.Phases()
	r.state = phases[len(phases)-1].State
	// The integrations of a receiver share a notification. The next one begins when an integration
	// appears for the second time.
	reached := make([]model.DeliveryKey, 0, 8) // by the latest notification of each receiver and group
	for i := range h.Events {
		e := &h.Events[i]
		if r.firstAttempt.IsZero() && (isSent(e) || IsFailure(e)) {
			r.firstAttempt = e.Delivery.FirstAt().Time().Add(-time.Duration(e.Delivery.Took) * time.Millisecond)
		}
		if isSent(e) || IsFailure(e) {
			d := e.Delivery
			r.wentToOnCall = r.wentToOnCall || d.Rotation != "" || d.Escalation != nil && !d.Escalation.Fallback
		}
		if !isSent(e) {
			continue
		}
		key := e.Delivery.Key
		isSibling := func(k model.DeliveryKey) bool { return k.Receiver == key.Receiver && k.Group == key.Group }
		if slices.Contains(reached, key) || !slices.ContainsFunc(reached, isSibling) {
			reached = slices.DeleteFunc(reached, isSibling)
			if o.contains(e.At) {
				r.Notifications = append(r.Notifications, e)
			}
		}
		reached = append(reached, key)
	}
	return r
}

// leadLabel returns a label of the first alert in the record of a notification, or "". Most repeats
// have no alerts on record, and no record has the group's labels.
func leadLabel(d *model.Delivery, name string) string {
	if d.Subject == nil || len(d.Subject.Alerts) == 0 {
		return ""
	}
	for _, pairs := range [][]string{d.Subject.Shared, d.Subject.Alerts[0].Labels} {
		for i := 0; i+1 < len(pairs); i += 2 {
			if pairs[i] == name {
				return pairs[i+1]
			}
		}
	}
	return ""
}

// isSent reports whether a receiver accepted a notification of firing alerts.
func isSent(e *history.Event) bool {
	return e.Kind == history.Notified || e.Kind == history.Escalated || e.Kind == history.FellBack
}

// IsFailure reports whether e is a failed notification, other than one about resolved alerts only.
func IsFailure(e *history.Event) bool {
	return e.Kind == history.Failed && (e.Delivery.Firing > 0 || e.Delivery.Resolved == 0)
}

// isIncident reports whether Tocsin tried to page somebody. Severities can have any name, so a run
// that went to a rotation or escalated counts like a critical one.
func (r *Run) isIncident() bool {
	return !r.firstAttempt.IsZero() && (r.Severity == alert.Critical || r.wentToOnCall)
}

// wasIncident is like isIncident, but also true if the run's critical alerts have ended.
func (r *Run) wasIncident() bool {
	return r.isIncident() || slices.ContainsFunc(r.Events, func(e history.Event) bool {
		return (isSent(&e) || IsFailure(&e)) && alert.ParseSeverity(leadLabel(e.Delivery, alert.SeverityLabel)) == alert.Critical
	})
}

func (r *Run) hasFailure() bool {
	return slices.ContainsFunc(r.Events, func(e history.Event) bool { return IsFailure(&e) })
}

// timeToAck returns the time from the first attempt to notify until the run's answer, if it has one.
func (r *Run) timeToAck() (_ time.Duration, acked bool) {
	if r.Answer == nil {
		return 0, false
	}
	from, at := r.firstAttempt, r.Answer.At.Time()
	if from.IsZero() || from.After(at) {
		from = r.Start
	}
	return max(0, at.Sub(from)), true
}

// lastAck returns the run's last acknowledgement, or nil.
func (r *Run) lastAck() *history.Event {
	for i := range slices.Backward(r.Events) {
		if e := &r.Events[i]; e.Kind == history.Acknowledged {
			return e
		}
	}
	return nil
}

// State is the state of a run at some time.
type State uint8

// The states, in order of urgency. A run that is both acknowledged and muted is Muted.
const (
	Unacknowledged State = iota
	Acknowledged
	Muted
	// Resolved is the state between two firings. It is never a run's last state.
	Resolved
)

// Phase is a period in which a run had one state.
type Phase struct {
	State       State
	From, Until time.Time
}

// Phases divides the run into at least one phase, oldest first.
func (r *Run) Phases() []Phase {
	type change struct {
		at                time.Time
		acks, mutes, gaps int
	}
	var changes []change
	for i := range r.Events {
		switch e := &r.Events[i]; {
		case e.Kind == history.Acknowledged:
			changes = append(changes, change{at: e.At, acks: 1})
		case e.Kind == history.AckEnded && !e.Partly:
			changes = append(changes, change{at: e.At, acks: -1})
		}
	}
	all := len(changes)
	for _, p := range r.Unacked { // outweighs all acknowledgements, because they cover other alerts
		changes = append(changes, change{at: p.From, acks: -all})
		if !p.Until.IsZero() {
			changes = append(changes, change{at: p.Until, acks: all})
		}
	}
	for _, p := range r.Gaps {
		changes = append(changes, change{at: p.From, gaps: 1}, change{at: p.Until, gaps: -1})
	}
	for _, m := range r.Muted {
		changes = append(changes, change{at: m.From, mutes: 1})
		if !m.Until.IsZero() {
			changes = append(changes, change{at: m.Until, mutes: -1})
		}
	}
	slices.SortStableFunc(changes, func(a, b change) int { return a.at.Compare(b.at) })
	phases := []Phase{{Unacknowledged, r.Start, r.Until}}
	var acks, mutes, gaps int
	for _, c := range changes {
		if !r.Open && !c.at.Before(r.Until) {
			break
		}
		acks += c.acks
		mutes += c.mutes
		gaps += c.gaps
		state := Unacknowledged
		switch {
		case gaps > 0:
			state = Resolved
		case mutes > 0:
			state = Muted
		case acks > 0:
			state = Acknowledged
		}
		if last := &phases[len(phases)-1]; !c.at.After(last.From) {
			last.State = state
			if n := len(phases) - 1; n > 0 && phases[n-1].State == state {
				phases[n-1].Until, phases = r.Until, phases[:n]
			}
		} else if state != last.State {
			last.Until = c.at
			phases = append(phases, Phase{state, c.at, r.Until})
		}
	}
	return phases
}

// State returns the run's last state.
func (r *Run) State() State { return r.state }

// IsHeld reports whether the run was muted, and no notification was attempted.
func (r *Run) IsHeld() bool { return r.firstAttempt.IsZero() && r.State() == Muted }

// needsAttention reports whether r is an incident that still waits for an acknowledgement, or that
// ended without anyone knowing.
func (r *Run) needsAttention() bool {
	if r.Open {
		return r.isIncident() && r.State() == Unacknowledged
	}
	return r.isIncident() && !r.Reached() && r.First(history.Acknowledged, history.Silenced) == nil
}
