package why

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// maxAnnotationLen keeps a long annotation from pushing the timeline off the screen.
const maxAnnotationLen = 1000

// Story returns the story of a group with firing alerts.
func (ex *Explainer) Story(g *Group) timeline.Story {
	a, now := g.Lead.Alert, ex.opts.Now()
	outlooks, unaware := ex.leadOutlook(g)
	s := timeline.Story{
		Labels: a.Labels.Map(), More: len(g.View.Alerts) - 1, State: StateOf(g.Lead), Receiver: g.View.Receiver, Group: g.View.LedgerKey,
		Notified: slices.ContainsFunc(outlooks, isNotified),
	}
	s.Description = wording.Truncate(a.Annotations.Get("description"), maxAnnotationLen)
	s.Runbook = wording.Truncate(cmp.Or(a.Annotations.Get("runbook_url"), a.Annotations.Get("runbook")), maxAnnotationLen)
	startsAt := alert.Time(a.StartsAt)
	since := ex.leadFiringSince(g)
	p := ex.readPast(history.Query{From: slices.MinFunc([]time.Time{since, now}, time.Time.Compare), Group: g.ID()})
	q := &sentQuery{
		runs: p.runsOf(g.ID(), time.Time{}), since: since, receiver: g.View.Receiver, alert: a.Hash, labels: a.Labels, firing: true,
	}
	var run *history.Run
	if i := slices.IndexFunc(q.runs, func(r *history.Run) bool { return r.Open }); i >= 0 {
		run = q.runs[i]
	}
	changes := ex.lastFiringChanges(a.Hash, g.View.Receiver, g.View.LedgerKey, run)
	if n := len(changes); n > 0 && isEnd(changes[n-1]) {
		changes = nil // these belong to the previous firing; this node did not see the current one start
	}
	own := outlooks[:countOwn(outlooks)]
	to := IntegrationNames(own)
	if len(own) < len(outlooks) {
		to = append(to, outlooks[len(own)].Key.Receiver+" is on call now")
	}
	routed := ex.routeStep(g.View.Route, a.Labels, g.View.Receiver, to)
	switch edit := p.lastEdit(); {
	case !edit.After(startsAt):
	case wasRoutedBefore(run, edit): // the history has the receiver, but not the route
		routed.Note = strings.TrimPrefix(routed.Note+"; the route is that of the current configuration", "; ")
	default:
		routed.At = model.At(edit) // it is unknown where earlier versions routed the alert
	}
	s.Steps = append(receivedSteps(startsAt, changes), q.rerouteSteps(run, startsAt, routed)...)
	s.Steps[0].Note = ex.Recent(a.Hash).Again(a.Hash, startsAt)
	if a.Name() == config.HeartbeatLost {
		s.Steps[0].Note = a.Annotations.Get("summary") + ". " + a.Annotations.Get("description")
		s.Description = "" // the note has it
	}
	if len(outlooks) == 0 {
		step := noIntegrationsStep(g.View.Receiver)
		step.At = model.At(p.lastEdit()) // earlier versions may have had integrations
		s.Steps = append(s.Steps, step)
	}
	var currentMute *timeline.Step
	if g.Held {
		currentMute = new(ex.currentMuteStep(g))
	}
	muteSteps := ex.withCurrentMute(ex.muteSteps(changes, g.View.Route), currentMute, now)
	if len(muteSteps) == 0 {
		muteSteps = ex.recordedMuteSteps(run, &a.Labels, startsAt, now)
	}
	q.muteSteps = muteSteps
	s.Steps = slices.Concat(s.Steps, muteSteps, ex.pastSteps(q, p), partnerSentSteps(outlooks), firedAgainSteps(unaware, since))
	s.Notified = s.Notified || len(q.outcome().reached) > 0
	s.Steps = sortSteps(s.Steps, startsAt)
	ex.addNotes(&s)
	s.Steps = slices.Concat(s.Steps, ex.distrustSteps(a.Hash, outlooks), ex.upcomingSteps(g, outlooks))
	return s
}

// wasRoutedBefore reports whether the history knows the route that a run, which may be nil, took
// before a time.
func wasRoutedBefore(r *history.Run, t time.Time) bool {
	return r != nil && slices.ContainsFunc(r.Events, func(e history.Event) bool {
		return e.Kind == history.Rerouted || e.Delivery != nil && e.At.Before(t)
	})
}

// sortSteps sorts steps by time. The first step must be the alert's arrival at this node. Any step
// with an earlier time is given the time of the arrival, except for failures of the group that began earlier.
//
// After a restart, the alert may arrive later than notifications or acknowledgements for it. In
// that case sortSteps begins the story with a "Started firing" step at startsAt, so that those
// steps keep their times.
func sortSteps(steps []timeline.Step, startsAt time.Time) []timeline.Step {
	if slices.ContainsFunc(steps, func(s timeline.Step) bool {
		return isDeliveryOrAck(s) && !s.At.Before(startsAt) && s.At.Before(steps[0].At.Time)
	}) {
		steps = slices.Insert(steps, 0, timeline.Step{
			At:   model.At(startsAt),
			Kind: timeline.Received,
			Text: "Started firing",
			Note: steps[0].Note,
		})
		steps[1].Note = ""
	}
	first := steps[0].At
	for i := range steps {
		isGroupFailure := steps[i].Kind == timeline.Failed && steps[i].Delivery != 0 && steps[i].At.Before(startsAt.Truncate(time.Millisecond))
		if steps[i].At.Before(first.Time) && !isGroupFailure {
			steps[i].At = first
		}
	}
	slices.SortStableFunc(steps, byTime)
	// An alert that arrives long after its start is routed then, unless another step lies in between.
	if len(steps) > 2 && steps[1].Kind == timeline.Routed && steps[2].Kind == timeline.Received {
		steps[1].At = steps[2].At
		steps[1], steps[2] = steps[2], steps[1]
	}
	explainLateArrival(steps, startsAt)
	return steps
}

// explainLateArrival rewords an arrival that follows a notification, so that it is not read as the alert's first.
func explainLateArrival(sorted []timeline.Step, startsAt time.Time) {
	isKnown := false
	for i, s := range sorted {
		if from, ok := strings.CutPrefix(s.Text, receivedFrom); ok && isKnown && s.Kind == timeline.Received {
			sorted[i].Text = "Still firing when this node heard of it from " + from
		}
		isKnown = isKnown || isDeliveryOrAck(s) && !s.At.Before(startsAt)
	}
}

func isDeliveryOrAck(s timeline.Step) bool {
	return s.Kind == timeline.Sent || s.Kind == timeline.Failed || s.Kind == timeline.Acked
}

func byTime(a, b timeline.Step) int { return a.At.Compare(b.At.Time) }

// leadOutlook returns the group's outlooks from the perspective of its lead alert. If that alert
// joined the group after an integration's last message, the integration counts as not notified.
// So does one that knows only an earlier firing, because it gets no resolved notifications. unaware
// holds the names of those.
func (ex *Explainer) leadOutlook(g *Group) (outlooks []dispatcher.Outlook, unaware []string) {
	outlooks = withoutOthersMessages(g, ex.opts.Dispatcher.Outlook(g.View))
	for i, name := range IntegrationNames(outlooks) {
		o := &outlooks[i]
		switch {
		case !o.Notified || o.Known == nil:
			continue
		case !o.Known.Has(g.Lead.Alert.Hash):
		case !g.Held && !o.SendResolved && ex.beganAfter(g, o.Last):
			unaware = append(unaware, name)
		default:
			continue
		}
		o.Notified, o.Last = false, time.Time{}
	}
	return outlooks, unaware
}

// beganAfter reports whether the lead alert's current firing began after t, which may be zero.
func (ex *Explainer) beganAfter(g *Group, t time.Time) bool {
	since := ex.leadFiringSince(g).Truncate(time.Millisecond)
	return !t.IsZero() && since.After(t) && !since.After(ex.opts.Now())
}

// leadFiringSince returns firingSince for the group's lead alert.
func (ex *Explainer) leadFiringSince(g *Group) time.Time {
	a := g.Lead.Alert
	return firingSince(alert.Time(a.StartsAt), ex.lastFiringChanges(a.Hash, g.View.Receiver, g.View.LedgerKey, nil))
}

// firedAgainSteps explains why the named integrations got no notification when an alert fired again.
func firedAgainSteps(unaware []string, at time.Time) (steps []timeline.Step) {
	for _, name := range unaware {
		steps = append(steps, timeline.Step{
			At: model.At(at), Kind: timeline.Held, Text: name + " is not notified that it fired again",
			Note: "With send_resolved: false, it never learned that the alert had resolved.",
		})
	}
	return steps
}

// firingSince returns an alert's start, or its arrival at this node if that was earlier. An alert
// arrives before its start if the sender's clock is ahead, or if the sender gave only an end.
func firingSince(startsAt time.Time, changes []*statelog.Change) time.Time {
	for _, c := range changes {
		if c.Kind == statelog.Received && c.At.Before(startsAt) && !c.StartsAt.Before(startsAt) {
			return c.At
		}
	}
	return startsAt
}

// usualReceiveDelay is how soon after its start an alert is normally received.
const usualReceiveDelay = time.Minute

const receivedFrom = "Received from "

// receivedSteps describes when and from where this node received an alert.
func receivedSteps(startsAt time.Time, changes []*statelog.Change) []timeline.Step {
	i := slices.IndexFunc(changes, func(c *statelog.Change) bool { return c.Kind == statelog.Received })
	if i < 0 {
		return []timeline.Step{{At: model.At(startsAt), Kind: timeline.Received, Text: "Started firing"}}
	}
	from := changes[i].By
	if from == "" {
		from = "this machine"
	}
	s := timeline.Step{At: model.At(changes[i].At), Kind: timeline.Received, Text: receivedFrom + from}
	if cluster, address, ok := statelog.CutForwarder(from); ok {
		s.Text = "Forwarded by " + cluster + " (" + address + ")"
	}
	if changes[i].At.Sub(startsAt) > usualReceiveDelay {
		return []timeline.Step{{At: model.At(startsAt), Kind: timeline.Received, Text: "Started firing"}, s}
	}
	return []timeline.Step{s}
}

// routeStep describes the route that an alert took, and names the receivers of any other routes
// that it matches.
func (ex *Explainer) routeStep(rt *route.Route, labels alert.Labels, receiver string, integrations []string) timeline.Step {
	s := timeline.Step{Kind: timeline.Routed, Text: "The default route leads to receiver " + receiver, Note: strings.Join(integrations, ", ")}
	running := ex.opts.Dispatcher.RunningConfig()
	if running.Routes == nil || rt == nil {
		return s
	}
	if rt.DirectAlertName != "" {
		s.Text = "Tocsin sends this alert to receiver " + receiver + " only"
	} else if matchers, _ := pathMatchers(running.Routes.Root(), rt); len(matchers) > 0 {
		s.Text = "Route `" + strings.Join(matchers, "`, `") + "` leads to receiver " + receiver
	} else if rt.ID != running.Routes.Root().ID {
		s.Text = "A route without matchers leads to receiver " + receiver
	}
	var otherReceivers []string
	for _, r := range running.Routes.Match(labels) {
		if r.ID != rt.ID {
			otherReceivers = append(otherReceivers, r.Receiver)
		}
	}
	if len(otherReceivers) > 0 {
		s.Note = strings.TrimPrefix(s.Note+"; other routes lead to "+strings.Join(otherReceivers, ", "), "; ")
	}
	if ex.opts.Teams == nil {
		return s
	}
	if team := ex.opts.Teams().Owner(labels); team != nil && team.Problem != "" {
		s.Note = strings.TrimPrefix(s.Note+"; the file of team "+team.Name+" is left out: "+team.Problem, "; ")
	}
	return s
}

// pathMatchers returns the matchers on the path from one route down to another, and whether there is
// such a path.
func pathMatchers(from, to *route.Route) (matchers []string, found bool) {
	for _, m := range from.Matchers {
		matchers = append(matchers, m.String())
	}
	if from.ID == to.ID {
		return matchers, true
	}
	for _, child := range from.Routes {
		if below, ok := pathMatchers(child, to); ok {
			return append(matchers, below...), true
		}
	}
	return nil, false
}

func noIntegrationsStep(receiver string) timeline.Step {
	return timeline.Step{Kind: timeline.Failed, Text: "Receiver " + receiver + " has no integrations", Note: "Nothing is sent to it."}
}

// Ack returns the newest acknowledgement of the group's lead alert if the whole group is
// acknowledged, and nil otherwise. A group is acknowledged if it has unmuted alerts and all of them
// are acknowledged.
func (ex *Explainer) Ack(g *Group) *model.Ack {
	now := ex.opts.Now()
	isUnacked := func(a dispatcher.GroupedAlert) bool {
		return StateOf(&a) == Firing && len(ex.opts.Acks(a.Alert, now)) == 0
	}
	if g.Held || slices.ContainsFunc(g.View.Alerts, isUnacked) {
		return nil
	}
	if all := ex.opts.Acks(g.Lead.Alert, now); len(all) > 0 { // it may have just expired
		return all[0]
	}
	return nil
}

// addNotes adds the group's notes to the steps of s. Notes from an earlier firing come first.
func (ex *Explainer) addNotes(s *timeline.Story) {
	id := model.GroupID(s.Receiver, s.Group)
	for _, n := range ex.opts.Notes(id) {
		step := noteStep(n)
		if run := n.RunOf(id); run != n.At && run != s.Run && n.About != s.Title() {
			step.Text += " on " + n.About // its time alone would suggest this firing
		}
		s.Steps = append(s.Steps, step)
	}
	slices.SortStableFunc(s.Steps, func(a, b timeline.Step) int { return a.At.Compare(b.At.Time) })
}

func noteStep(n *model.Note) timeline.Step {
	return timeline.Step{At: model.AtMillis(n.At), Kind: timeline.Noted, Text: "Note by " + n.By, Note: n.Text, NoteID: n.ID}
}

// arrivalIn returns the time of the alert's first own step in a result of sortSteps.
func arrivalIn(steps []timeline.Step) time.Time {
	return steps[slices.IndexFunc(steps, func(s timeline.Step) bool { return s.Kind != timeline.Failed })].At.Time
}
