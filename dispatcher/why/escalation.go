package why

import (
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
)

// stageStatus summarizes the integrations of one escalation stage.
type stageStatus struct {
	escalation *dispatcher.Escalation
	// last is when the stage was last notified, and next is when it first will be. Either may be
	// zero.
	last, next time.Time
	failed     bool
}

// stageStatuses returns the status of each stage of a group.
func (ex *Explainer) stageStatuses(g *Group) (all []stageStatus) {
	for _, e := range ex.opts.Dispatcher.Escalations(g.View) {
		f := stageStatus{escalation: &e}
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

// escalationSteps describes the upcoming escalations and fallbacks.
func (ex *Explainer) escalationSteps(g *Group) (steps []timeline.Step) {
	for _, f := range ex.stageStatuses(g) {
		s := timeline.Step{At: model.At(f.next), Kind: timeline.Next}
		switch {
		case f.next.IsZero():
			continue
		case f.failed:
			s.Text = "Receiver " + f.escalation.Stage.Receiver + " is tried again"
		case f.escalation.Trigger.Fallback:
			s.Text, s.Note = "Falls back to receiver "+f.escalation.Stage.Receiver, "Unless a message gets through to "+f.escalation.Trigger.From+", or somebody acknowledges."
		default:
			s.Text, s.Note = "Escalates to receiver "+f.escalation.Stage.Receiver, "Unless somebody acknowledges."
		}
		steps = append(steps, s)
	}
	return steps
}

// withEscalation adds the next stage to a verdict, or else the last stage that was notified. A
// failure of the group's own receiver stays in front.
func (ex *Explainer) withEscalation(g *Group, v timeline.Verdict) timeline.Verdict {
	if !v.Failed && v.After == "" {
		return v // the first notification is still to come
	}
	var next, last stageStatus
	for _, f := range ex.stageStatuses(g) {
		if !f.next.IsZero() && (next.escalation == nil || f.next.Before(next.next)) {
			next = f
		}
		if f.last.After(last.last) {
			last = f
		}
	}
	if v.Failed && last.escalation != nil {
		v.First, next = strings.TrimPrefix(v.First, noOneReached), stageStatus{}
	}
	switch {
	case next.failed:
		v.Then, v.At, v.After, v.Failed = "receiver "+next.escalation.Stage.Receiver+" not reached, next try in", model.At(next.next), "", true
	case next.escalation != nil && next.escalation.Trigger.Fallback:
		v.Then, v.At, v.After = "falls back to "+next.escalation.Stage.Receiver+" in", model.At(next.next), ""
	case next.escalation != nil:
		v.Then, v.At, v.After = "escalates to "+next.escalation.Stage.Receiver+" in", model.At(next.next), ""
	case last.escalation != nil && v.Failed:
		v.Then, v.At, v.After = "sent to "+last.escalation.Stage.Receiver+" instead", model.At(last.last), "ago"
	case last.escalation != nil:
		v.Then, v.At, v.After = "also sent to "+last.escalation.Stage.Receiver, model.At(last.last), "ago"
	}
	return v
}
