package why

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// Conditions of upcoming steps.
const (
	ifStillFiring      = "if the alert still fires"
	unlessAcknowledged = "unless somebody acknowledges"
)

// upcomingSteps describes the timers that are running for the next notifications, in order.
// outlooks are those of the route's receiver.
func (ex *Explainer) upcomingSteps(g *Group, outlooks []dispatcher.Outlook) []timeline.Step {
	stages := ex.stageStatuses(g)
	all := outlooks
	for _, stage := range stages {
		all = slices.Concat(all, stage.escalation.Outlooks)
	}
	steps := slices.Concat(ex.failingSteps(all), ex.receiverSteps(g, outlooks),
		ex.escalationSteps(g, stages), comingIntervalSteps(g, all), ex.pendingSilenceSteps(g))
	slices.SortStableFunc(steps, byTime)
	return steps
}

// failingSteps names the receivers that are being retried. Each node times their failures by itself,
// so another node may act before or after the timers of this one.
func (ex *Explainer) failingSteps(outlooks []dispatcher.Outlook) []timeline.Step {
	var receivers []string
	at := ex.opts.Now()
	for i := range outlooks {
		o := &outlooks[i]
		if !o.Next.IsZero() && o.Next.Before(at) {
			at = o.Next // the step must precede a timer that is due
		}
		isRetried := o.Failures > 0 && (o.Sending || !o.Next.IsZero())
		if isRetried && !slices.Contains(receivers, o.Key.Receiver) {
			receivers = append(receivers, o.Key.Receiver)
		}
	}
	if len(receivers) == 0 {
		return nil
	}
	return []timeline.Step{{
		At: model.At(at), Kind: timeline.Failed,
		Text: "Notifications to " + strings.Join(receivers, " and ") + " are failing", Note: "Future times are estimates.",
	}}
}

// receiverSteps describes the timers of the route's receiver, and the next change of shift.
func (ex *Explainer) receiverSteps(g *Group, outlooks []dispatcher.Outlook) []timeline.Step {
	if len(outlooks) == 0 {
		return nil
	}
	var steps []timeline.Step
	if paused := ex.opts.Status().Node.Paused; paused != "" {
		steps = append(steps, timeline.Step{At: model.At(ex.opts.Now()), Kind: timeline.Paused, Text: "Paused", Note: paused})
	}
	for i, name := range IntegrationNames(outlooks) {
		steps = append(steps, ex.outlookSteps(g, name, &outlooks[i])...)
	}
	if at := outlooks[0].Handover; !at.IsZero() && g.Lead != nil {
		steps = append(steps, timeline.Step{
			At:   model.At(at),
			Kind: timeline.Next,
			Text: "Shifts change",
			Note: "Later notifications go to the members who are on call then.",
		})
	}
	return steps
}

// withoutOthersMessages removes from the outlooks of muted alerts the next messages that only other
// alerts of their group cause. It modifies and returns outlooks.
func withoutOthersMessages(g *Group, outlooks []dispatcher.Outlook) []dispatcher.Outlook {
	for i := range outlooks {
		o := &outlooks[i]
		isInMessage := func(a dispatcher.GroupedAlert) bool { return o.NextFiring.Has(a.Alert.Hash) }
		if g.Held && len(o.NextFiring) > 0 && !slices.ContainsFunc(g.View.Alerts, isInMessage) {
			o.Next = time.Time{}
			o.Opens = false
			o.AwaitsPermit = false
			o.ComingMute = nil
		}
	}
	return outlooks
}

// outlookSteps describes the next notification to one integration, if one is expected.
func (ex *Explainer) outlookSteps(g *Group, name string, o *dispatcher.Outlook) []timeline.Step {
	var s timeline.Step
	switch {
	case o.Limit != nil:
		s = rateLimitStep(name, o, ex.opts.Now())
	case o.Sending:
		s = sendingStep(name, nodeName(new(ex.opts.Status()), o.Node), o.SendingSince, ex.opts.Now())
	case o.AwaitsPermit:
		s = timeline.Step{
			At:   model.At(ex.opts.Now()),
			Kind: timeline.Paused,
			Text: name + " waits for a request slot",
			Note: "Too many earlier requests have no response yet.",
		}
	case o.Next.IsZero():
		return nil
	case o.ForwardTTL > 0 && o.Failures == 0:
		s = forwardStep(o)
	default:
		s = nextStep(name, o, g)
		s = withPartner(s, &o.Partner)
		s.Text = ex.reword(s.Text)
	}
	return []timeline.Step{about(o, s)}
}

// about returns s with the receiver and the integration of o.
func about(o *dispatcher.Outlook, s timeline.Step) timeline.Step {
	s.Receiver, s.Integration = o.Key.Receiver, o.Integration
	return s
}

// sendingStep describes a send that has no result yet.
func sendingStep(name, node string, began, now time.Time) timeline.Step {
	s := timeline.Step{At: model.At(now), Kind: timeline.Sending, Text: name + " is being notified by " + node}
	if isSlow(began, now) {
		s.At = model.At(began)
		s.Note = "The receiver has not responded for " + wording.Roughly(now.Sub(began)) + "."
	}
	return s
}

// isSlow reports whether a send began long enough ago to mention its duration.
func isSlow(began, now time.Time) bool { return !began.IsZero() && now.Sub(began) >= time.Second }

// nodeName returns the display name of a node.
func nodeName(s *model.Status, id model.NodeID) string {
	for i := range s.Peers {
		if p := &s.Peers[i]; p.ID == id {
			return "node " + p.DisplayName()
		}
	}
	return "node " + string(id)
}

// nextStep describes the next message to an integration.
func nextStep(name string, o *dispatcher.Outlook, g *Group) timeline.Step {
	s := timeline.Step{At: model.At(o.Next), Kind: timeline.Next, Text: name + " is notified"}
	switch {
	case o.Failures > 0:
		s.Text = name + " is tried again"
	case o.Reason == model.ReasonAllResolved || o.Reason == model.ReasonSomeResolved:
		s.Text += " of resolved alerts"
	case o.Reason == model.ReasonEscalatedAgain:
		s.Text, s.Condition = name+" is notified again", unlessAcknowledged
	case o.Notified && o.Reason == model.ReasonNewAlerts:
		s.Text = name + " is notified again"
		s.Condition = ifStillFiring
		s.Note = "The group then has other alerts to report."
	case o.Notified:
		s.Text, s.Condition = name+" is notified again", ifStillFiring
	case g.View.Route == nil:
	case o.Reason == model.ReasonNewAlerts:
		s.Note = fmt.Sprintf("New alerts of a group that was notified wait for the group_interval of %s.",
			wording.Duration(g.View.Route.GroupInterval))
	case o.Reason == model.ReasonFirst && o.HasTicked:
		s.Note = fmt.Sprintf("Alerts of an existing group wait for up to the group_interval of %s.", wording.Duration(g.View.Route.GroupInterval))
	case o.Reason == model.ReasonFirst:
		s.Note = fmt.Sprintf("Alerts of a new group wait for others like them: group_wait is %s.", wording.Duration(g.View.Route.GroupWait))
	}
	return s
}

// forwardStep describes the next post of alerts to another cluster.
func forwardStep(o *dispatcher.Outlook) timeline.Step {
	s := timeline.Step{At: model.At(o.Next), Kind: timeline.Next, Text: "Forwarded to " + o.Key.Receiver}
	if o.Notified {
		s.Text += " again"
		s.Note = fmt.Sprintf("It fires there for %s after each post, even if it is silenced or acknowledged here.",
			wording.Duration(o.ForwardTTL))
	}
	return s
}

// withPartner adds the partner cluster's name to the step for the next message, if the partner will
// send that message.
func withPartner(s timeline.Step, p *dispatcher.PartnerOutlook) timeline.Step {
	if p.SendsNext {
		s.Text += " by partner " + p.Name
		s.Note = strings.TrimSpace(fmt.Sprintf("%s If %s does not send it, this cluster does, after %s and at most one group_interval.",
			s.Note, p.Name, wording.Duration(p.After)))
	}
	return s
}

func limitText(l *config.Limit) string {
	if l.Messages == 1 {
		return "its limit of 1 message in " + wording.Duration(l.Per)
	}
	return fmt.Sprintf("its limit of %d messages in %s", l.Messages, wording.Duration(l.Per))
}

// rateLimitStep describes a message that waits for the rate limit of its receiver.
func rateLimitStep(name string, o *dispatcher.Outlook, now time.Time) timeline.Step {
	exempt := "Critical alerts"
	if !o.Limit.Always.Empty() {
		exempt = "Alerts that match `" + o.Limit.Always.String() + "`"
	}
	return timeline.Step{
		At: model.At(now), Kind: timeline.Paused, Text: name + " waits: " + o.Key.Receiver + " is at " + limitText(o.Limit),
		Note: "The oldest messages go first. " + exempt + " never wait.",
	}
}
