package why

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/history"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
)

// Of a long list of notifications, a story shows only the first few (oldestShown) and the last few
// (newestShown).
const (
	oldestShown = 2
	newestShown = 5
)

// sentQuery selects the events of a run that concern one of its alerts.
type sentQuery struct {
	// run may be nil. receiver is the receiver of its route.
	run      *history.Run
	receiver string
	// alert is 0 if the story is about the whole run. It fired from since to until, which is zero
	// if it still fires or its end is unknown.
	alert        model.AlertHash
	since, until time.Time
	firing       bool
	// muteSteps describes when the alert was muted. Notifications sent during those periods are left
	// out, because they were about other alerts of the group.
	muteSteps []timeline.Step
	// names maps the identities of the receiver's integrations to their display names.
	names map[string]string
}

// events yields the selected events, oldest first.
func (q *sentQuery) events() iter.Seq[*history.Event] {
	return func(yield func(*history.Event) bool) {
		if q.run == nil {
			return
		}
		since := q.since.Truncate(time.Millisecond)
		known := make(map[model.DeliveryKey]knowledge)
		for i := range q.run.Events {
			e := &q.run.Events[i]
			switch d := e.Delivery; {
			case d != nil:
				k := known[d.Key]
				concerns := q.concerns(e, &k)
				if e.Kind != history.Failed {
					if k.firing = 0; concerns && !q.isAfterEnd(d) {
						k.firing, k.peers = d.Firing, d.Firing
					}
				}
				if known[d.Key] = k; !concerns {
					continue
				}
			case e.At.Before(since):
				continue
			case e.Ack != nil && q.alert != 0:
				if !e.Ack.Alerts.Has(q.alert) || e.Ack.At.Time().Before(since) || e.Kind == history.AckEnded && !q.until.IsZero() && e.At.After(q.until) {
					continue
				}
			}
			if !yield(e) {
				return
			}
		}
	}
}

// deliveries returns the selected notifications, oldest first. Simultaneous ones are recorded in any
// order, so it puts those to the route's own receiver first.
func (q *sentQuery) deliveries() []*history.Event {
	all := slices.DeleteFunc(slices.Collect(q.events()), func(e *history.Event) bool { return e.Delivery == nil })
	otherReceiver := func(e *history.Event) string {
		if e.Delivery.Key.Receiver == q.receiver {
			return ""
		}
		return e.Delivery.Key.Receiver
	}
	slices.SortStableFunc(all, func(a, b *history.Event) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(otherReceiver(a), otherReceiver(b)))
	})
	return all
}

// knowledge is what the deliveries so far say about one integration and the selected alert.
type knowledge struct {
	// lacks is set if the alert was not in the last notification that listed all of its alerts.
	lacks bool
	// tried is set once a notification may have had the alert, and resolved once one has had its end.
	tried, resolved bool
	// firing is the number of firing alerts in the last notification if that had the alert, or else 0.
	// peers is that number for the last notification that had the alert.
	firing, peers uint32
}

// concerns reports whether a delivery may have included the alert, and updates k. A notification
// can lack a firing alert: an escalation receiver gets no new alerts after an acknowledgement, and
// a retry has the alerts of the group's last tick.
func (q *sentQuery) concerns(e *history.Event, k *knowledge) bool {
	d := e.Delivery
	named := q.isNamedIn(d)
	if d.Subject != nil && d.Firing > 0 && e.Kind != history.Failed && q.alert != 0 {
		k.lacks = !named && len(d.Subject.Alerts) >= int(d.Firing)
	}
	switch {
	case e.At.Before(q.since.Truncate(time.Millisecond)):
		return false
	case q.isAfterEnd(d) && d.Subject == nil && d.Resolved == 0 && d.Firing > 0 && d.Firing == k.firing:
		return true // a repeat of the same alerts, from a tick before the end
	case q.isAfterEnd(d) && d.Ended > model.MillisOf(q.until) && d.Resolved < k.peers:
		return false // the group ended later, and had dropped an alert that resolved while it was muted
	case q.isAfterEnd(d):
		// An escalation or fallback receiver is notified only of the end of alerts that it knows.
		routed, _ := d.Key.Routed()
		if d.Resolved == 0 || k.resolved || routed != d.Key.Receiver && !k.tried || (d.Firing > 0 || !k.tried) && isMutedAt(q.muteSteps, e.At) {
			return false
		}
		k.resolved = e.Kind != history.Failed
		return true
	case q.alert != 0 && d.Firing == 0 && d.Resolved > 0 && d.Ended < model.MillisOf(q.since):
		return false // other alerts have ended
	case !named && (isMutedAt(q.muteSteps, e.At) || k.lacks && e.Kind != history.Failed):
		return false
	default:
		k.tried = true
		return true
	}
}

func (q *sentQuery) isNamedIn(d *model.Delivery) bool {
	return d.Subject != nil && slices.ContainsFunc(d.Subject.Alerts, func(a model.SubjectAlert) bool { return a.Hash == q.alert })
}

// isAfterEnd reports whether a notification cannot have had the alert as firing, because the alert
// had ended. A notification shows the group as it was at a tick, so one that names the alert counts.
func (q *sentQuery) isAfterEnd(d *model.Delivery) bool {
	if q.until.IsZero() || d.Firing > 0 && d.At-model.Millis(d.Took) <= model.MillisOf(q.until) {
		return false
	}
	if d.Firing == 0 {
		return d.At >= model.MillisOf(q.until) || d.Ended != 0
	}
	return !q.isNamedIn(d)
}

// sentSteps describes the selected notifications. Consecutive failures of an integration are merged
// into one step.
func (ex *Explainer) sentSteps(q *sentQuery) []timeline.Step {
	var out []timeline.Step
	tries := make(map[string]int)       // number of consecutive failures, by integration
	failureStep := make(map[string]int) // index of the step that describes those failures
	firstErr := make(map[string]string) // error of the first of those failures
	for _, e := range q.deliveries() {
		d := e.Delivery
		at, id := e.At, d.Key.Integration
		name := cmp.Or(q.names[id], IntegrationName(id))
		if d.Rotation != "" {
			id, name = d.Key.String()+d.Rotation, IntegrationName(id)+" of "+OnCallName(d.Key.Receiver, d.Rotation)
		} else if d.Key.Receiver != q.receiver {
			id, name = d.Key.String(), IntegrationName(id)+" of receiver "+d.Key.Receiver
		}
		s := deliveryStep(d, name)
		if s.Kind != timeline.Failed {
			delete(tries, id)
			out = append(out, s)
			continue
		}
		if tries[id] == 0 {
			failureStep[id], out = len(out), append(out, s)
			firstErr[id] = s.Note
		}
		step := &out[failureStep[id]]
		step.Text, step.Note = s.Text, s.Note
		if s.Note != firstErr[id] { // the step has the time of the first failure
			step.Note = fmt.Sprintf("first error: %s; last error, at %s UTC: %s", firstErr[id], timeline.Clock(at, ex.opts.Now().UTC()), s.Note)
		}
		if tries[id] += max(1, int(d.Tries)); tries[id] > 1 {
			step.Text += fmt.Sprintf(" %d times", tries[id])
		}
	}
	return elideMiddle(out)
}

// isMutedAt reports whether the alert was muted at the given time.
func isMutedAt(muteSteps []timeline.Step, at time.Time) bool {
	held := false
	for i := range muteSteps {
		if !muteSteps[i].At.After(at) {
			held = muteSteps[i].Kind == timeline.Held
		}
	}
	return held
}

// elideMiddle replaces the middle of a long list with one step.
func elideMiddle(all []timeline.Step) []timeline.Step {
	numHidden := len(all) - oldestShown - newestShown
	if numHidden < 2 {
		return all
	}
	hidden := all[oldestShown : oldestShown+numHidden]
	middle := timeline.Step{At: hidden[0].At, Kind: timeline.Sent, Text: fmt.Sprintf("%d more notifications", numHidden), Omitted: numHidden}
	if slices.ContainsFunc(hidden, func(s timeline.Step) bool { return s.Kind == timeline.Failed }) {
		middle.Note = "Some of them failed."
	}
	return slices.Concat(all[:oldestShown], []timeline.Step{middle}, all[oldestShown+numHidden:])
}

func deliveryStep(d *model.Delivery, name string) timeline.Step {
	s := timeline.Step{At: model.AtMillis(d.At), Delivery: d.Seq, Receiver: d.Key.Receiver, Integration: d.Key.Integration}
	switch d.Outcome {
	case model.OutcomeSent:
		s.Kind, s.Text = timeline.Sent, name+" notified"
		if notify.IsForward(d.Key.Integration) {
			s.Text = "Forwarded to " + d.Key.Receiver
		}
		s.Note = MessageText(d) + fmt.Sprintf(", accepted in %d ms", d.Took)
		if d.Degraded {
			s.Note += ", sent without a quorum"
		}
		if d.Error != "" {
			s.Note += ". " + d.Error
		}
		if d.Note != "" {
			s.Note += ". " + d.Note
		}
	case model.OutcomeExpired:
		s.Kind, s.Text, s.Note = timeline.Failed, name+" may not have been notified", "The sending node stopped responding. Another node took over."
	default:
		s.Kind, s.Text, s.Note = timeline.Failed, name+" failed", d.Error
	}
	return s
}

// MessageText summarizes a message, for example "2 firing, 1 resolved".
func MessageText(d *model.Delivery) string {
	var parts []string
	if d.Firing > 0 {
		parts = append(parts, fmt.Sprintf("%d firing", d.Firing))
	}
	if d.Resolved > 0 {
		parts = append(parts, fmt.Sprintf("%d resolved", d.Resolved))
	}
	return strings.Join(parts, ", ")
}

// partnerSentSteps describes the last messages that the partner cluster sent. This cluster's
// history does not include them.
func partnerSentSteps(out []dispatcher.Outlook) (steps []timeline.Step) {
	for i, name := range IntegrationNames(out) {
		if o := &out[i]; o.Notified && o.Partner.SentLast {
			steps = append(steps, about(o, timeline.Step{At: model.At(o.Last), Kind: timeline.Sent, Text: name + " notified by partner " + o.Partner.Name}))
		}
	}
	return steps
}
