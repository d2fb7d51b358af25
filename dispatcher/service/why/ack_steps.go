package why

import (
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
)

// ackSteps describes the acknowledgements of the alert or the run that q selects, and their ends. acks is
// sorted newest first.
func (ex *Explainer) ackSteps(q *sentQuery, acks []*model.Ack) (made, ends []timeline.Step) {
	now := model.MillisOf(ex.opts.Now())
	for _, e := range q.ackEvents(acks, now) {
		a := e.Ack
		switch {
		case a.At < model.MillisOf(q.since):
		case e.Kind == history.Acknowledged:
			s := timeline.Step{At: model.AtMillis(a.At), Kind: timeline.Acked, Text: "Acknowledged by " + a.By, Note: a.Comment}
			if q.firing && a.IsActive(now) {
				s.Text, s.Until = a.By+" is on it", model.AtMillis(a.Until)
			}
			made = append(made, s)
		// An end together with this firing needs no step of its own.
		case e.Kind == history.AckEnded && (q.until.IsZero() || q.until.Sub(a.Until.Time()) > time.Second):
			ends = append(ends, timeline.Step{At: model.AtMillis(a.Until), Kind: timeline.Unmuted, Text: AckEndText(a, e.Partly)})
		}
	}
	return made, ends
}

// ackEvents returns the events that have an acknowledgement: those of the runs in the story of a whole run,
// and otherwise those of the alert up to its end.
func (q *sentQuery) ackEvents(acks []*model.Ack, now model.Millis) (all []history.Event) {
	if q.alert == 0 {
		for _, r := range q.runs {
			all = append(all, r.Events...)
		}
		return slices.DeleteFunc(all, func(e history.Event) bool { return e.Ack == nil })
	}
	for _, a := range slices.Backward(acks) {
		// The source reports an end some time after it, so an acknowledgement can be later than the end.
		if !a.Alerts.Has(q.alert) || !q.until.IsZero() && min(a.At, a.Newest) > model.MillisOf(q.until) {
			continue
		}
		a = ack.AfterResolution(a, q.alert)
		all = append(all, history.Event{Kind: history.Acknowledged, Ack: a})
		if !a.IsActive(now) {
			all = append(all, history.Event{Kind: history.AckEnded, Ack: a})
		}
	}
	return all
}

// AckEndText says how an acknowledgement ended. partly is set if it went on for other alerts.
func AckEndText(a *model.Ack, partly bool) string {
	text := "The acknowledgement by " + a.By
	switch kind, name, _ := strings.Cut(a.EndedBy, ":"); kind {
	case "":
		text += " expired"
	case ack.EndedByAlert:
		text += " ended when the alert resolved"
	case "user", "token":
		text += " was ended by " + name
	default:
		text += " was ended"
	}
	if partly {
		text += " for some of its alerts"
	}
	return text
}
