package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// The bounds of the notifications in a story: how many are read, and how many are told of at
// its beginning and its end.
const (
	maxHistory = 50
	firstSent  = 2
	lastSent   = 5
)

// sendings chooses the notifications of a group.
type sendings struct {
	receiver, group string
	since           time.Time
	// holds say when an alert was held back: a message that went out then was about others.
	holds []Step
	// names are those of the integrations, by identity.
	names map[string]string
}

// sent are notifications, with the failures of an integration until it was notified as one.
func (t *Teller) sent(q *sendings) []Step {
	rows, err := t.opts.History(model.HistoryQuery{Receiver: q.receiver, Group: q.group, Limit: maxHistory})
	if err != nil {
		t.opts.Logger.Error("The history of a group cannot be read", "err", err)
		return []Step{{At: model.At(t.opts.Now()), Kind: Failed, Text: "The history cannot be read", Note: "The reason is in the log of this node."}}
	}
	var out []Step
	tries := make(map[string]int)  // of the failures
	failed := make(map[string]int) // the place of the step about them
	for _, d := range slices.Backward(rows) {
		at, id := model.AtMillis(d.At).Time, d.Key.Integration
		if at.Before(q.since) || heldAt(q.holds, at) {
			continue
		}
		name := cmp.Or(q.names[id], IntegrationName(id))
		if d.Key.Receiver != q.receiver {
			id, name = d.Key.String(), IntegrationName(id)+" of receiver "+d.Key.Receiver
		}
		s := stepOf(&d, name)
		if s.Kind != Failed {
			delete(tries, id)
			out = append(out, s)
			continue
		}
		if tries[id] == 0 {
			failed[id], out = len(out), append(out, s)
		}
		step := &out[failed[id]]
		step.Text, step.Note = s.Text, s.Note
		if tries[id] += max(1, int(d.Tries)); tries[id] > 1 {
			step.Text += fmt.Sprintf(" %d times", tries[id])
		}
	}
	return shortened(out)
}

// heldAt reports whether an alert was held back at that time.
func heldAt(holds []Step, at time.Time) bool {
	held := false
	for i := range holds {
		if !holds[i].At.After(at) {
			held = holds[i].Kind == Held
		}
	}
	return held
}

// shortened leaves out the middle of a long list.
func shortened(all []Step) []Step {
	left := len(all) - firstSent - lastSent
	if left < 2 {
		return all
	}
	hidden := all[firstSent : firstSent+left]
	middle := Step{At: hidden[0].At, Kind: Sent, Text: fmt.Sprintf("%d more notifications", left)}
	if slices.ContainsFunc(hidden, func(s Step) bool { return s.Kind == Failed }) {
		middle.Note = "Some of them failed."
	}
	return slices.Concat(all[:firstSent], []Step{middle}, all[firstSent+left:])
}

func stepOf(d *model.Delivery, name string) Step {
	s := Step{At: model.AtMillis(d.At), Delivery: d.Seq}
	switch d.Outcome {
	case model.OutcomeSent:
		s.Kind, s.Text = Sent, name+" notified"
		if notify.Forwards(d.Key.Integration) {
			s.Text = "Forwarded to " + d.Key.Receiver
		}
		s.Note = MessageText(d) + fmt.Sprintf(", accepted in %d ms", d.Took)
		if d.Degraded {
			s.Note += ", sent without a quorum"
		}
		if d.Error != "" {
			s.Note += ". " + d.Error
		}
	case model.OutcomeExpired:
		s.Kind, s.Text, s.Note = Failed, name+" may not have been notified", "The node that was sending did not answer any more. Another one took over."
	default:
		s.Kind, s.Text, s.Note = Failed, name+" failed", d.Error
	}
	return s
}

// MessageText says what a message was about.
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
