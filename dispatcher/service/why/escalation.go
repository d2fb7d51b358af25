package why

import (
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
)

// stageStatus summarizes the integrations of one escalation stage.
type stageStatus struct {
	escalation *dispatcher.Escalation
	// lastSent is when the stage was last notified. firstDue is when an integration of the stage is
	// due to be escalated to or to be the fallback. Either may be zero.
	lastSent, firstDue time.Time
	failed             bool
	// handover is the next change of shift, or zero.
	handover time.Time
}

// receiver returns the stage's receiver. If that is a member of a rotation, and shifts change before
// the stage is due, it returns the rotation.
func (s *stageStatus) receiver() string {
	e := s.escalation
	if e.Trigger.Member == e.Stage.Receiver && !s.handover.IsZero() && !s.firstDue.Before(s.handover) {
		return e.Trigger.Rotation
	}
	return e.Stage.Receiver
}

// name is like receiver, but adds the rotation that a member is on call for.
func (s *stageStatus) name() string {
	if t := s.escalation.Trigger; t.Member == s.receiver() {
		return OnCallName(t.Member, t.Rotation)
	}
	return s.receiver()
}

// stageStatuses returns the status of each stage of a group.
func (ex *Explainer) stageStatuses(g *Group) (all []stageStatus) {
	for _, e := range ex.opts.Dispatcher.Escalations(g.View) {
		e.Outlooks = withoutOthersMessages(g, e.Outlooks)
		stage := stageStatus{escalation: &e}
		for _, o := range e.Outlooks {
			stage.handover = o.Handover
			stage.failed = stage.failed || o.Failures > 0 && !o.Next.IsZero()
			if o.Notified && !o.OnCallOnly {
				stage.lastSent = model.MaxTime(stage.lastSent, o.Last)
			}
			if o.Opens && e.Trigger != nil && !e.Trigger.IsFirstLine() {
				stage.firstDue = model.MaxTime(stage.firstDue, o.Next)
			}
		}
		all = append(all, stage)
	}
	return all
}

// escalationSteps describes the upcoming escalations and fallbacks, and the next notifications to
// the receivers that the group has already reached that way.
func (ex *Explainer) escalationSteps(g *Group, stages []stageStatus) (steps []timeline.Step) {
	for _, stage := range stages {
		s := timeline.Step{At: model.At(stage.firstDue), Kind: timeline.Next, Receiver: stage.escalation.Stage.Receiver}
		switch outlooks := stage.escalation.Outlooks; {
		case stage.firstDue.IsZero():
			for i, name := range IntegrationNames(outlooks) {
				steps = append(steps, ex.outlookSteps(g, name+" of receiver "+s.Receiver, &outlooks[i])...)
			}
			continue
		case stage.failed:
			s.Text = "Receiver " + stage.escalation.Stage.Receiver + " is tried again"
		case stage.escalation.Trigger.Fallback:
			s.Text = "Falls back to receiver " + stage.name()
			s.Condition = "unless the failing notifications get through to " + stage.escalation.Trigger.From + " or somebody acknowledges"
		default:
			s.Text, s.Condition = "Escalates to receiver "+stage.name(), unlessAcknowledged
		}
		if !stage.failed && !stage.lastSent.IsZero() {
			s.Text += " again"
		}
		s.Text = ex.reword(s.Text)
		steps = append(steps, s)
	}
	return steps
}

// withEscalation adds the group's next escalation stage to a verdict. If none is pending, it adds
// the last stage that was notified. If the group's own receiver has failed, the verdict still
// begins with that failure.
func (ex *Explainer) withEscalation(g *Group, v timeline.Verdict) timeline.Verdict {
	var next, last stageStatus
	for _, stage := range ex.stageStatuses(g) {
		if !stage.firstDue.IsZero() && (next.escalation == nil || stage.firstDue.Before(next.firstDue)) {
			next = stage
		}
		if stage.lastSent.After(last.lastSent) {
			last = stage
		}
	}
	if v.Failed && last.escalation != nil {
		v.Summary = strings.TrimPrefix(v.Summary, noOneReached)
		next = stageStatus{}
	}
	switch {
	case next.failed:
		v.SetDue("receiver "+next.escalation.Stage.Receiver+" not reached, next try", next.firstDue)
		v.Failed = true
	case next.escalation != nil && next.escalation.Trigger.Fallback:
		v.SetDue("falls back to "+next.receiver(), next.firstDue)
	case next.escalation != nil:
		v.SetDue("escalates to "+next.receiver(), next.firstDue)
	case last.escalation != nil && (v.Failed || v.Detail == "") && !last.escalation.Stage.IsFallback():
		v.Detail = "escalated to " + last.escalation.Stage.Receiver
		v.At = model.At(last.lastSent)
		v.TimeSuffix = "ago"
	case last.escalation != nil && v.Failed:
		v.Detail = "sent to " + last.escalation.Stage.Receiver + " instead"
		v.At = model.At(last.lastSent)
		v.TimeSuffix = "ago"
	case last.escalation != nil:
		v.Detail = "also sent to " + last.escalation.Stage.Receiver
		v.At = model.At(last.lastSent)
		v.TimeSuffix = "ago"
	}
	return v
}
