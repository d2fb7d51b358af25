package why

import (
	"fmt"
	"slices"
	"strings"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// past is the part of the history that a story needs. It is empty if err is set.
type past struct {
	history.History
	err error
}

func (ex *Explainer) readPast(q history.Query) *past {
	q.NoOutages = true
	h, err := ex.opts.History.Read(q)
	if err != nil {
		ex.opts.Logger.Error("Failed to read notification history", "err", err)
		return &past{err: err}
	}
	return &past{History: *h}
}

// lastEdit returns when the configuration last changed, or the zero time.
func (p *past) lastEdit() time.Time {
	if n := len(p.Versions); n > 0 && p.Versions[n-1].Rev > 1 {
		return p.Versions[n-1].At
	}
	return time.Time{}
}

// runsOf returns the runs of a group that began by the given time, or all of them if that is zero.
// A story reads them all, so that it does not depend on where package history has divided them.
func (p *past) runsOf(id string, until time.Time) []*history.Run {
	return slices.DeleteFunc(slices.Clone(p.Runs), func(r *history.Run) bool {
		return r.ID != id || !until.IsZero() && r.Start.After(until)
	})
}

// pastSteps describes what Tocsin and users did about the alert that q selects.
func (ex *Explainer) pastSteps(q *sentQuery, p *past) []timeline.Step {
	if p.err != nil {
		return []timeline.Step{{
			At:   model.At(ex.opts.Now()),
			Kind: timeline.Failed,
			Text: "The history cannot be read",
			Note: "The reason is in the log of this node.",
		}}
	}
	after, before := ex.ackSteps(q, p.Acks) // relative to a notification at the same time
	for _, e := range q.deliveries() {
		if e.Kind != history.Escalated && e.Kind != history.FellBack {
			continue
		}
		s := timeline.Step{At: model.At(e.At), Kind: timeline.Routed, Text: "Escalated", Note: q.escalationNote(e.At, e.Delivery.Escalation)}
		if e.Kind == history.FellBack {
			s.Text = "Fell back"
		}
		s.Receiver, s.AboutGroup = e.Delivery.Key.Receiver, !q.isNamedIn(e.Delivery)
		s.Text += " to receiver " + OnCallName(s.Receiver, e.Delivery.Rotation)
		before = append(before, s)
	}
	return slices.Concat(before, ex.sentSteps(q), after)
}

// escalationNote says why an escalation or a fallback came at the given time.
func (q *sentQuery) escalationNote(at time.Time, e *model.Escalation) string {
	if after := e.After.Duration(); !e.Fallback && at.Sub(q.since) < after {
		return fmt.Sprintf("The count of %s at %s began with an earlier firing in its group.", prommodel.Duration(after), e.From)
	}
	return notify.EscalationText(e)
}

func routedStep(receiver string) timeline.Step {
	return timeline.Step{Kind: timeline.Routed, Text: "Routed to receiver " + receiver}
}

// rerouteSteps describes the routes that an alert of a run has taken since a time. The run may be nil.
// last is the step for the latest route.
func (q *sentQuery) rerouteSteps(r *history.Run, since time.Time, last timeline.Step) []timeline.Step {
	var steps []timeline.Step
	for i := 0; r != nil && i < len(r.Events); i++ {
		e := &r.Events[i]
		if e.Kind != history.Rerouted || e.At.Before(since) || !q.firedUntil.IsZero() && e.At.After(q.firedUntil) {
			continue
		}
		if q.hasAllLabels() && !e.Reroute.Moves(q.labels) {
			continue
		}
		text := fmt.Sprintf("Version %d changed its route", e.Reroute.Rev)
		former := routedStep(e.Reroute.From)
		former.At = last.At
		last.At = model.At(e.At)
		steps = append(steps, former, timeline.Step{At: last.At, Kind: timeline.Routed, Text: text})
	}
	return append(steps, last)
}

// outcome summarizes the notifications of an alert while it fired.
type outcome struct {
	// reached lists the receivers that accepted a notification whose record names the alert as
	// firing. groupReached lists those that accepted any that may have had it. Both are in order.
	reached, groupReached []string
	// inTime is set if one of those notifications arrived while the alert fired.
	inTime bool
	failed bool
	// stillKnown is set if the receiver knew an earlier firing of the alert, and not its end.
	stillKnown bool
	// gap says why a notification may be missing from the history. It is empty if groupReached is not.
	gap string
}

func (q *sentQuery) outcome() (o outcome) {
	for _, e := range q.deliveries() {
		switch d := e.Delivery; {
		case d.Firing == 0:
		case e.Kind == history.Failed:
			o.failed = o.failed || !q.isAfterEnd(e)
		case !q.isLeftOutOf(d):
			o.groupReached = wording.AppendNew(o.groupReached, d.Key.Receiver)
			o.inTime = o.inTime || !q.isAfterEnd(e)
			if q.isNamedIn(d) {
				o.reached = wording.AppendNew(o.reached, d.Key.Receiver)
			}
		}
	}
	return o
}

func (o outcome) text() string {
	switch {
	case len(o.reached) > 0:
		return notifiedText(o.reached)
	case o.inTime:
		return notifiedText(o.groupReached) + " of its group"
	case len(o.groupReached) > 0:
		return "it ended before the next notification of its group"
	case o.failed:
		return "no one was reached while it fired"
	default:
		return "no one was notified"
	}
}

func notifiedText(receivers []string) string {
	if n := len(receivers); n > 1 {
		return "receivers " + strings.Join(receivers[:n-1], ", ") + " and " + receivers[n-1] + " were notified"
	}
	return "receiver " + receivers[0] + " was notified"
}
