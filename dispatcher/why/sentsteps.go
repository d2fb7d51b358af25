package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
)

// A story reads at most maxHistory notifications. Of a long list, it shows only the first few
// (oldestShown) and the last few (newestShown).
const (
	maxHistory  = 50
	oldestShown = 2
	newestShown = 5
)

// sentQuery selects the notifications of a group.
type sentQuery struct {
	receiver, group string
	since           time.Time
	// muteSteps describes when the alert was muted. Messages sent during those periods are left
	// out, because they were about other alerts of the group.
	muteSteps []timeline.Step
	// resolvedAt is when the alert resolved. A resolved notification sent after that time is shown
	// even if the alert was muted. resolvedAt is set only if the receiver gets resolved
	// notifications for muted alerts.
	resolvedAt time.Time
	// names maps the identities of integrations to their display names.
	names map[string]string
}

// sentSteps describes the selected notifications. Consecutive failures of an integration are merged
// into one step.
func (ex *Explainer) sentSteps(q *sentQuery) []timeline.Step {
	deliveries, err := ex.opts.History(model.HistoryQuery{Receiver: q.receiver, Group: q.group, Limit: maxHistory})
	if err != nil {
		ex.opts.Logger.Error("Failed to read notification history", "err", err)
		return []timeline.Step{{At: model.At(ex.opts.Now()), Kind: timeline.Failed, Text: "The history cannot be read", Note: "The reason is in the log of this node."}}
	}
	var out []timeline.Step
	tries := make(map[string]int)       // number of consecutive failures, by integration
	failureStep := make(map[string]int) // index of the step that describes those failures
	firstErr := make(map[string]string) // error of the first of those failures
	for _, d := range slices.Backward(deliveries) {
		at, id := model.AtMillis(d.At).Time, d.Key.Integration
		isResolution := !q.resolvedAt.IsZero() && !at.Before(q.resolvedAt) && d.Firing == 0
		if at.Before(q.since) || isMutedAt(q.muteSteps, at) && !isResolution {
			continue
		}
		name := cmp.Or(q.names[id], IntegrationName(id))
		if d.Key.Receiver != q.receiver {
			id, name = d.Key.String(), IntegrationName(id)+" of receiver "+d.Key.Receiver
		}
		s := deliveryStep(&d, name)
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
			step.Note = fmt.Sprintf("first error: %s; last error, at %s UTC: %s", firstErr[id], timeline.Clock(at, ex.opts.Now()), s.Note)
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
	middle := timeline.Step{At: hidden[0].At, Kind: timeline.Sent, Text: fmt.Sprintf("%d more notifications", numHidden)}
	if slices.ContainsFunc(hidden, func(s timeline.Step) bool { return s.Kind == timeline.Failed }) {
		middle.Note = "Some of them failed."
	}
	return slices.Concat(all[:oldestShown], []timeline.Step{middle}, all[oldestShown+numHidden:])
}

func deliveryStep(d *model.Delivery, name string) timeline.Step {
	s := timeline.Step{At: model.AtMillis(d.At), Delivery: d.Seq}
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
		if d.AckLookupError != "" {
			s.Note += ". The lookup of acknowledgements failed: " + d.AckLookupError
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
			steps = append(steps, timeline.Step{At: model.At(o.Last), Kind: timeline.Sent, Text: name + " notified by partner " + o.Partner.Name})
		}
	}
	return steps
}
