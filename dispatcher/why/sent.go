package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
)

// The bounds of the notifications in a story: how many are read, and how many are shown at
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
	holds []timeline.Step
	// over is when the alert resolved; a later resolved notification is shown although
	// the alert was muted. It is zero unless the receiver gets such notifications.
	over time.Time
	// names are those of the integrations, by identity.
	names map[string]string
}

// sent are notifications, with the failures of an integration until it was notified as one.
func (t *Explainer) sent(q *sendings) []timeline.Step {
	rows, err := t.opts.History(model.HistoryQuery{Receiver: q.receiver, Group: q.group, Limit: maxHistory})
	if err != nil {
		t.opts.Logger.Error("The history of a group cannot be read", "err", err)
		return []timeline.Step{{At: model.At(t.opts.Now()), Kind: timeline.Failed, Text: "The history cannot be read", Note: "The reason is in the log of this node."}}
	}
	var out []timeline.Step
	tries := make(map[string]int)    // of the failures
	failed := make(map[string]int)   // the place of the step about them
	first := make(map[string]string) // the error of the first of them
	for _, d := range slices.Backward(rows) {
		at, id := model.AtMillis(d.At).Time, d.Key.Integration
		closes := !q.over.IsZero() && !at.Before(q.over) && d.Firing == 0
		if at.Before(q.since) || heldAt(q.holds, at) && !closes {
			continue
		}
		name := cmp.Or(q.names[id], IntegrationName(id))
		if d.Key.Receiver != q.receiver {
			id, name = d.Key.String(), IntegrationName(id)+" of receiver "+d.Key.Receiver
		}
		s := stepOf(&d, name)
		if s.Kind != timeline.Failed {
			delete(tries, id)
			out = append(out, s)
			continue
		}
		if tries[id] == 0 {
			failed[id], out = len(out), append(out, s)
			first[id] = s.Note
		}
		step := &out[failed[id]]
		step.Text, step.Note = s.Text, s.Note
		if s.Note != first[id] { // the step has the time of the first failure
			step.Note = fmt.Sprintf("first error: %s; last error, at %s UTC: %s", first[id], timeline.Clock(at, t.opts.Now()), s.Note)
		}
		if tries[id] += max(1, int(d.Tries)); tries[id] > 1 {
			step.Text += fmt.Sprintf(" %d times", tries[id])
		}
	}
	return shortened(out)
}

// heldAt reports whether an alert was held back at that time.
func heldAt(holds []timeline.Step, at time.Time) bool {
	held := false
	for i := range holds {
		if !holds[i].At.After(at) {
			held = holds[i].Kind == timeline.Held
		}
	}
	return held
}

// shortened leaves out the middle of a long list.
func shortened(all []timeline.Step) []timeline.Step {
	left := len(all) - firstSent - lastSent
	if left < 2 {
		return all
	}
	hidden := all[firstSent : firstSent+left]
	middle := timeline.Step{At: hidden[0].At, Kind: timeline.Sent, Text: fmt.Sprintf("%d more notifications", left)}
	if slices.ContainsFunc(hidden, func(s timeline.Step) bool { return s.Kind == timeline.Failed }) {
		middle.Note = "Some of them failed."
	}
	return slices.Concat(all[:firstSent], []timeline.Step{middle}, all[firstSent+left:])
}

func stepOf(d *model.Delivery, name string) timeline.Step {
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
	case model.OutcomeExpired:
		s.Kind, s.Text, s.Note = timeline.Failed, name+" may not have been notified", "The node that was sending did not answer any more. Another one took over."
	default:
		s.Kind, s.Text, s.Note = timeline.Failed, name+" failed", d.Error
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

// forwarding is the next post of alerts to another cluster.
func forwarding(o *dispatcher.Outlook) timeline.Step {
	s := timeline.Step{At: model.At(o.Next), Kind: timeline.Next, Text: "Forwarded to " + o.Key.Receiver}
	if o.Notified {
		s.Text += " again"
		s.Note = fmt.Sprintf("It fires there for %s after each post, even if it is silenced or acknowledged here.", timeline.Span(o.ForwardTTL))
	}
	return s
}

// sentByPartner are the last messages, where the partner cluster has sent them. They are not in
// this cluster's history.
func sentByPartner(out []dispatcher.Outlook) (steps []timeline.Step) {
	for i, name := range IntegrationNames(out) {
		if o := &out[i]; o.Notified && o.Partner.SentLast {
			steps = append(steps, timeline.Step{At: model.At(o.Last), Kind: timeline.Sent, Text: name + " notified by partner " + o.Partner.Name})
		}
	}
	return steps
}

// leftToPartner returns the step of the next message, with the partner's part in it.
func leftToPartner(s timeline.Step, p *dispatcher.PartnerOutlook) timeline.Step {
	if p.SendsNext {
		s.Text += " by partner " + p.Name
		s.Note = strings.TrimSpace(fmt.Sprintf("%s If %s does not send it, this cluster does, after %s and at most one group_interval.", s.Note, p.Name, timeline.Span(p.After)))
	}
	return s
}

// further is how a further receiver of a group stands, over all of its integrations.
type further struct {
	*dispatcher.Escalation
	// last is when it was notified, next when it will be for the first time; zero if not.
	last, next time.Time
	failed     bool
}

// further returns one for each further receiver.
func (t *Explainer) further(g *Group) (all []further) {
	for _, e := range t.opts.Dispatcher.Escalations(g.GroupView) {
		f := further{Escalation: &e}
		for _, o := range e.Outlooks {
			f.failed = f.failed || o.Failures > 0 && !o.Next.IsZero()
			if o.Notified {
				f.last = later(f.last, o.Last)
			} else if e.Trigger != nil {
				f.next = later(f.next, o.Next)
			}
		}
		all = append(all, f)
	}
	return all
}

// escalating are the steps to come about further receivers.
func (t *Explainer) escalating(g *Group) (steps []timeline.Step) {
	for _, f := range t.further(g) {
		s := timeline.Step{At: model.At(f.next), Kind: timeline.Next}
		switch {
		case f.next.IsZero():
			continue
		case f.failed:
			s.Text = "Receiver " + f.Stage.Receiver + " is tried again"
		case f.Trigger.Fallback:
			s.Text, s.Note = "Falls back to receiver "+f.Stage.Receiver, "Unless a message gets through to "+f.Trigger.From+", or somebody acknowledges."
		default:
			s.Text, s.Note = "Escalates to receiver "+f.Stage.Receiver, "Unless somebody acknowledges."
		}
		steps = append(steps, s)
	}
	return steps
}

// withEscalation puts the next further receiver into a verdict, or else the last that was
// notified. That the group's own receiver failed stays in front.
func (t *Explainer) withEscalation(g *Group, v timeline.Verdict) timeline.Verdict {
	if !v.Failed && v.After == "" {
		return v // the first notification is still to come
	}
	var next, last further
	for _, f := range t.further(g) {
		if !f.next.IsZero() && (next.Escalation == nil || f.next.Before(next.next)) {
			next = f
		}
		if f.last.After(last.last) {
			last = f
		}
	}
	if v.Failed && last.Escalation != nil {
		v.First, next = strings.TrimPrefix(v.First, noOneReached), further{}
	}
	switch {
	case next.failed:
		v.Then, v.At, v.After, v.Failed = "receiver "+next.Stage.Receiver+" not reached, next try in", model.At(next.next), "", true
	case next.Escalation != nil && next.Trigger.Fallback:
		v.Then, v.At, v.After = "falls back to "+next.Stage.Receiver+" in", model.At(next.next), ""
	case next.Escalation != nil:
		v.Then, v.At, v.After = "escalates to "+next.Stage.Receiver+" in", model.At(next.next), ""
	case last.Escalation != nil && v.Failed:
		v.Then, v.At, v.After = "sent to "+last.Stage.Receiver+" instead", model.At(last.last), "ago"
	case last.Escalation != nil:
		v.Then, v.At, v.After = "also sent to "+last.Stage.Receiver, model.At(last.last), "ago"
	}
	return v
}

func limitText(l *config.Limit) string {
	if l.Messages == 1 {
		return "its limit of 1 message in " + timeline.Span(l.Per)
	}
	return fmt.Sprintf("its limit of %d messages in %s", l.Messages, timeline.Span(l.Per))
}

// limited is the step of a message that waits for the limit of its receiver.
func limited(name string, o *dispatcher.Outlook, now time.Time) timeline.Step {
	return timeline.Step{
		At: model.At(now), Kind: timeline.Paused, Text: name + " waits: " + o.Key.Receiver + " is at " + limitText(o.Limit),
		Note: "The oldest messages go first. Alerts that match `" + o.Limit.Always.String() + "` never wait.",
	}
}
