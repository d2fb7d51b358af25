package why

import (
	"fmt"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// further is how a further receiver of a group stands, over all of its integrations.
type further struct {
	*dispatcher.Escalation
	// last is when it was notified, next when it will be for the first time; zero if not.
	last, next time.Time
	failed     bool
}

// further returns one for each further receiver.
func (t *Teller) further(g *Group) (all []further) {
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
func (t *Teller) escalating(g *Group) (steps []Step) {
	for _, f := range t.further(g) {
		s := Step{At: model.At(f.next), Kind: Next}
		switch {
		case f.next.IsZero():
			continue
		case f.failed:
			s.Text = "Receiver " + f.Receiver + " is tried again"
		case f.Trigger.Fallback:
			s.Text, s.Note = "Falls back to receiver "+f.Receiver, "Unless a message gets through to "+f.Trigger.From+", or somebody acknowledges."
		default:
			s.Text, s.Note = "Escalates to receiver "+f.Receiver, "Unless somebody acknowledges."
		}
		steps = append(steps, s)
	}
	return steps
}

// withEscalation puts the next further receiver into a verdict, or else the last that was
// notified. That the group's own receiver failed stays in front.
func (t *Teller) withEscalation(g *Group, v Verdict) Verdict {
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
		v.Then, v.At, v.After, v.Failed = "receiver "+next.Receiver+" not reached, next try in", model.At(next.next), "", true
	case next.Escalation != nil && next.Trigger.Fallback:
		v.Then, v.At, v.After = "falls back to "+next.Receiver+" in", model.At(next.next), ""
	case next.Escalation != nil:
		v.Then, v.At, v.After = "escalates to "+next.Receiver+" in", model.At(next.next), ""
	case last.Escalation != nil && v.Failed:
		v.Then, v.At, v.After = "sent to "+last.Receiver+" instead", model.At(last.last), "ago"
	case last.Escalation != nil:
		v.Then, v.At, v.After = "also sent to "+last.Receiver, model.At(last.last), "ago"
	}
	return v
}

func limitText(l *config.Limit) string {
	if l.Messages == 1 {
		return "its limit of 1 message in " + Span(l.Per)
	}
	return fmt.Sprintf("its limit of %d messages in %s", l.Messages, Span(l.Per))
}

// limited is the step of a message that waits for the limit of its receiver.
func limited(name string, o *dispatcher.Outlook, now time.Time) Step {
	return Step{
		At: model.At(now), Kind: Paused, Text: name + " waits: " + o.Key.Receiver + " is at " + limitText(o.Limit),
		Note: "The oldest messages go first. Alerts that match `" + o.Limit.Always.String() + "` never wait.",
	}
}
