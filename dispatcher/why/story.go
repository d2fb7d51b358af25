package why

import (
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
)

// Story returns the story of a group with firing alerts.
func (ex *Explainer) Story(g *Group) timeline.Story {
	a, now := g.Lead.Alert, ex.opts.Now()
	out := ex.leadOutlook(g)
	s := timeline.Story{
		Labels: a.Labels.Map(), More: len(g.View.Alerts) - 1, State: StateOf(g.Lead), Receiver: g.View.Receiver, Group: g.View.LedgerKey,
		Notified: slices.ContainsFunc(out, func(o dispatcher.Outlook) bool { return o.Notified }),
	}
	known := ex.lastFiringChanges(a.Hash, g.View.Receiver, g.View.LedgerKey)
	if n := len(known); n > 0 && isEnd(known[n-1]) {
		known = nil // it fires again, and only another node saw that start
	}
	began := alert.Time(a.StartsAt)
	s.Steps = append(receivedSteps(began, known), ex.routeStep(g.View.Route, a.Labels, g.View.Receiver, IntegrationNames(out)))
	s.Steps[0].Note = ex.Recent().Again(a.Hash, began)
	if a.Name() == config.HeartbeatLost {
		s.Steps[0].Note = a.Annotations.Get("summary") + ". " + a.Annotations.Get("description")
	}
	if len(out) == 0 {
		s.Steps = append(s.Steps, noIntegrationsStep(g.View.Receiver))
	}
	var hold *timeline.Step
	if g.Held {
		hold = new(ex.currentMuteStep(g))
	}
	holds := withCurrentMute(ex.muteSteps(known, g.View.Route), hold, now)
	s.Steps = append(s.Steps, holds...)
	if len(out) > 0 {
		q := &sentQuery{receiver: g.View.Receiver, group: g.View.LedgerKey, since: began, holds: holds, names: make(map[string]string)}
		for i, name := range IntegrationNames(out) {
			q.names[out[i].Integration] = name
		}
		s.Steps = append(s.Steps, ex.sentSteps(q)...)
		s.Steps = append(s.Steps, partnerSentSteps(out)...)
	}
	ack := ex.Ack(g)
	if ack != nil {
		s.Steps = append(s.Steps, ackStep(ack))
	}
	s.Steps = sortSteps(s.Steps, began)
	ex.addNotes(&s)
	upcoming := append(ex.upcomingSteps(g, ack, out), ex.escalationSteps(g)...)
	slices.SortStableFunc(upcoming, byTime)
	s.Steps = append(s.Steps, upcoming...)
	return s
}

// sortSteps sorts steps by time, with none before the alert's arrival. If a notification precedes
// the arrival at this node, as after a restart, the story starts at began, when the alert started
// firing.
func sortSteps(steps []timeline.Step, began time.Time) []timeline.Step {
	if slices.ContainsFunc(steps, func(s timeline.Step) bool {
		return (s.Kind == timeline.Sent || s.Kind == timeline.Failed || s.Kind == timeline.Acked) && !s.At.Before(began) && s.At.Before(steps[0].At.Time)
	}) {
		steps = slices.Insert(steps, 0, timeline.Step{At: model.At(began), Kind: timeline.Received, Text: "Started firing", Note: steps[0].Note})
		steps[1].Note = ""
	}
	first := steps[0].At
	for i := range steps {
		if steps[i].At.IsZero() || steps[i].At.Before(first.Time) {
			steps[i].At = first
		}
	}
	slices.SortStableFunc(steps, byTime)
	return steps
}

func byTime(a, b timeline.Step) int { return a.At.Compare(b.At.Time) }

// leadOutlook returns the group's outlooks from the perspective of its lead alert, which counts as
// not notified if it joined after the last message.
func (ex *Explainer) leadOutlook(g *Group) []dispatcher.Outlook {
	out := ex.opts.Dispatcher.Outlook(g.View)
	for i := range out {
		if o := &out[i]; o.Notified && o.Known != nil && !o.Known.Has(g.Lead.Alert.Hash) {
			o.Notified, o.Last = false, time.Time{}
		}
	}
	return out
}

// usualReceiveDelay is how soon after its start an alert is normally received.
const usualReceiveDelay = time.Minute

// receivedSteps describes when and from where this node received an alert.
func receivedSteps(began time.Time, known []*event.Change) []timeline.Step {
	i := slices.IndexFunc(known, func(c *event.Change) bool { return c.Kind == event.Received })
	if i < 0 {
		return []timeline.Step{{At: model.At(began), Kind: timeline.Received, Text: "Started firing"}}
	}
	from := known[i].By
	if from == "" || from == "@" {
		from = "this machine"
	}
	s := timeline.Step{At: model.At(known[i].At), Kind: timeline.Received, Text: "Received from " + from}
	if known[i].At.Sub(began) > usualReceiveDelay {
		return []timeline.Step{{At: model.At(began), Kind: timeline.Received, Text: "Started firing"}, s}
	}
	return []timeline.Step{s}
}

// routeStep describes the route that an alert took, and its other receivers.
func (ex *Explainer) routeStep(rt *route.Route, labels alert.Labels, receiver string, integrations []string) timeline.Step {
	s := timeline.Step{Kind: timeline.Routed, Text: "The default route leads to receiver " + receiver, Note: strings.Join(integrations, ", ")}
	running := ex.opts.Dispatcher.RunningConfig()
	if running.Routes == nil || rt == nil {
		return s
	}
	if rt.DirectAlertName != "" {
		s.Text = "Tocsin sends this alert to receiver " + receiver + " only"
	} else if matchers := pathMatchers(running.Routes.Root(), rt); len(matchers) > 0 {
		s.Text = "Route `" + strings.Join(matchers, "`, `") + "` leads to receiver " + receiver
	}
	var others []string
	for _, r := range running.Routes.Match(labels) {
		if r.ID != rt.ID {
			others = append(others, r.Receiver)
		}
	}
	if len(others) > 0 {
		s.Note = strings.TrimPrefix(s.Note+"; other routes lead to "+strings.Join(others, ", "), "; ")
	}
	if ex.opts.Teams == nil {
		return s
	}
	if team := ex.opts.Teams().Owner(labels); team != nil && team.Problem != "" {
		s.Note = strings.TrimPrefix(s.Note+"; the file of team "+team.Name+" is left out: "+team.Problem, "; ")
	}
	return s
}

// pathMatchers returns the matchers on the path from one route down to another.
func pathMatchers(from, to *route.Route) []string {
	var own []string
	for _, m := range from.Matchers {
		own = append(own, m.String())
	}
	if from.ID == to.ID {
		return own
	}
	for _, child := range from.Routes {
		if below := pathMatchers(child, to); len(below) > 0 {
			return append(own, below...)
		}
	}
	return nil
}

func noIntegrationsStep(receiver string) timeline.Step {
	return timeline.Step{Kind: timeline.Failed, Text: "Receiver " + receiver + " has no integrations", Note: "Nothing was sent, and nothing will be."}
}

// Ack returns the newest acknowledgment of the group's lead alert, or nil unless all unmuted alerts
// of the group are acknowledged.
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

// ackStep describes an acknowledgment.
func ackStep(a *model.Ack) timeline.Step {
	return timeline.Step{At: model.AtMillis(a.At), Kind: timeline.Acked, Text: a.By + " is on it", Note: a.Comment}
}

// addNotes adds the group's notes to the steps of s. Notes from an earlier firing come first.
func (ex *Explainer) addNotes(s *timeline.Story) {
	for _, n := range ex.opts.Notes(GroupID(s.Receiver, s.Group)) {
		s.Steps = append(s.Steps, timeline.Step{At: model.AtMillis(n.At), Kind: timeline.Noted, Text: "Note by " + n.By, Note: n.Text, NoteID: n.ID})
	}
	slices.SortStableFunc(s.Steps, func(a, b timeline.Step) int { return a.At.Compare(b.At.Time) })
}
