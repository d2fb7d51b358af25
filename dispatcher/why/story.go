package why

import (
	"fmt"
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
func (t *Explainer) Story(g *Group) timeline.Story {
	a, now := g.Lead.Alert, t.opts.Now()
	out := t.outlook(g)
	s := timeline.Story{
		Labels: a.Labels.Map(), More: len(g.Alerts) - 1, State: StateOf(g.Lead), Receiver: g.Receiver, Group: g.LedgerKey,
		Notified: slices.ContainsFunc(out, func(o dispatcher.Outlook) bool { return o.Notified }),
	}
	known := t.remembered(a.Hash, g.Receiver, g.LedgerKey)
	if n := len(known); n > 0 && isOver(known[n-1]) {
		known = nil // it fires again, and only another node saw that start
	}
	began := alert.Time(a.StartsAt)
	s.Steps = append(received(began, known), t.routed(g.Route, a.Labels, g.Receiver, IntegrationNames(out)))
	s.Steps[0].Note = t.Recent().Again(a.Hash, began)
	if a.Name() == config.HeartbeatLost {
		s.Steps[0].Note = a.Annotations.Get("summary") + ". " + a.Annotations.Get("description")
	}
	if len(out) == 0 {
		s.Steps = append(s.Steps, nobody(g.Receiver))
	}
	var hold *timeline.Step
	if g.Held {
		hold = new(t.holdNow(g))
	}
	holds := joinHold(t.held(known, g.Route), hold, now)
	s.Steps = append(s.Steps, holds...)
	if len(out) > 0 {
		q := &sendings{receiver: g.Receiver, group: g.LedgerKey, since: began, holds: holds, names: make(map[string]string)}
		for i, name := range IntegrationNames(out) {
			q.names[out[i].Integration] = name
		}
		s.Steps = append(s.Steps, t.sent(q)...)
		s.Steps = append(s.Steps, sentByPartner(out)...)
	}
	ack := t.Ack(g)
	if ack != nil {
		s.Steps = append(s.Steps, acked(ack))
	}
	s.Steps = inOrder(s.Steps, began)
	t.addNotes(&s)
	coming := append(t.coming(g, ack, out), t.escalating(g)...)
	slices.SortStableFunc(coming, byTime)
	s.Steps = append(s.Steps, coming...)
	return s
}

// sortSteps sorts steps by time, with none before the alert's arrival. If a notification precedes
// the arrival at this node, as after a restart, the story starts at began, when the alert started
// firing.
func inOrder(steps []timeline.Step, began time.Time) []timeline.Step {
	if slices.ContainsFunc(steps, func(s timeline.Step) bool {
		return (s.Kind == timeline.Sent || s.Kind == timeline.Failed || s.Kind == timeline.Attended) && !s.At.Before(began) && s.At.Before(steps[0].At.Time)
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
func (t *Explainer) outlook(g *Group) []dispatcher.Outlook {
	out := t.opts.Dispatcher.Outlook(g.GroupView)
	for i := range out {
		if o := &out[i]; o.Notified && o.Known != nil && !o.Known.Has(g.Lead.Hash) {
			o.Notified, o.Last = false, time.Time{}
		}
	}
	return out
}

// usualReceiveDelay is how soon after its start an alert is normally received.
const soon = time.Minute

// receivedSteps describes when and from where this node received an alert.
func received(began time.Time, known []*event.Change) []timeline.Step {
	i := slices.IndexFunc(known, func(c *event.Change) bool { return c.Kind == event.Received })
	if i < 0 {
		return []timeline.Step{{At: model.At(began), Kind: timeline.Received, Text: "Started firing"}}
	}
	from := known[i].By
	if from == "" || from == "@" {
		from = "this machine"
	}
	s := timeline.Step{At: model.At(known[i].At), Kind: timeline.Received, Text: "Received from " + from}
	if known[i].At.Sub(began) > soon {
		return []timeline.Step{{At: model.At(began), Kind: timeline.Received, Text: "Started firing"}, s}
	}
	return []timeline.Step{s}
}

// routeStep describes the route that an alert took, and its other receivers.
func (t *Explainer) routed(rt *route.Route, labels alert.Labels, receiver string, integrations []string) timeline.Step {
	s := timeline.Step{Kind: timeline.Routed, Text: "The default route leads to receiver " + receiver, Note: strings.Join(integrations, ", ")}
	running := t.opts.Dispatcher.RunningConfig()
	if running.Routes == nil || rt == nil {
		return s
	}
	if rt.DirectAlertName != "" {
		s.Text = "Tocsin sends this alert to receiver " + receiver + " only"
	} else if matchers := trail(running.Routes.Root(), rt); len(matchers) > 0 {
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
	if t.opts.Teams == nil {
		return s
	}
	if team := t.opts.Teams().Owner(labels); team != nil && team.Problem != "" {
		s.Note = strings.TrimPrefix(s.Note+"; the file of team "+team.Name+" is left out: "+team.Problem, "; ")
	}
	return s
}

// pathMatchers returns the matchers on the path from one route down to another.
func trail(from, to *route.Route) []string {
	var own []string
	for _, m := range from.Matchers {
		own = append(own, m.String())
	}
	if from.ID == to.ID {
		return own
	}
	for _, child := range from.Routes {
		if below := trail(child, to); len(below) > 0 {
			return append(own, below...)
		}
	}
	return nil
}

func nobody(receiver string) timeline.Step {
	return timeline.Step{Kind: timeline.Failed, Text: "Receiver " + receiver + " has no integrations", Note: "Nothing was sent, and nothing will be."}
}

// upcomingSteps describes the next notifications, assuming that nothing changes.
func (t *Explainer) coming(g *Group, ack *model.Ack, out []dispatcher.Outlook) []timeline.Step {
	if len(out) == 0 {
		return nil
	}
	var steps []timeline.Step
	status := t.opts.Status()
	if node := &status.Node; node.Paused != "" {
		steps = append(steps, timeline.Step{At: model.At(t.opts.Now()), Kind: timeline.Paused, Text: "Paused", Note: node.Paused})
	}
	names := IntegrationNames(out)
	for i := range out {
		o := &out[i]
		switch {
		case o.Limit != nil:
			steps = append(steps, limited(names[i], o, t.opts.Now()))
		case o.Sending:
			steps = append(steps, sending(names[i], sender(&status, o.Node), o.SendingSince, t.opts.Now()))
		case !o.Next.IsZero() && o.ForwardTTL > 0 && o.Failures == 0:
			steps = append(steps, forwarding(o))
		case !o.Next.IsZero():
			s := next(names[i], o, g)
			if ack != nil && o.Reason == model.ReasonRepeat {
				s.Note = "If it still fires, and not before, because " + ack.By + " is on it."
			}
			steps = append(steps, leftToPartner(s, &o.Partner))
		}
	}
	return steps
}

// sendingStep describes a send that has no result yet.
func sending(name, node string, began, now time.Time) timeline.Step {
	s := timeline.Step{At: model.At(now), Kind: timeline.Sending, Text: name + " is being notified", Note: "By " + node + "."}
	if waited(began, now) {
		s.At, s.Note = model.At(began), fmt.Sprintf("By %s, for %s now. The receiver has not responded.", node, timeline.Span(now.Sub(began)))
	}
	return s
}

// isSlow reports whether a send began long enough ago to mention its duration.
func waited(began, now time.Time) bool { return !began.IsZero() && now.Sub(began) >= time.Second }

// nodeName returns the display name of a node.
func sender(s *model.Status, id model.NodeID) string {
	for i := range s.Peers {
		if p := &s.Peers[i]; p.ID == id {
			return "node " + p.DisplayName()
		}
	}
	return "node " + string(id)
}

// nextStep describes the next message to an integration.
func next(name string, o *dispatcher.Outlook, g *Group) timeline.Step {
	s := timeline.Step{At: model.At(o.Next), Kind: timeline.Next, Text: name + " is notified"}
	switch {
	case o.Failures > 0:
		s.Text = name + " is tried again"
	case o.Reason == model.ReasonAllResolved || o.Reason == model.ReasonSomeResolved:
		s.Text += " of resolved alerts"
	case o.Notified && o.Reason == model.ReasonRepeat:
		s.Text, s.Note = name+" is notified again", "If it still fires."
	case g.Held:
		s.Note = "If it still fires, and nothing else mutes it."
	case g.Route == nil:
	case o.Reason == model.ReasonNewAlerts:
		s.Note = fmt.Sprintf("New alerts of a group that was notified wait for the group_interval of %s.", timeline.Span(g.Route.GroupInterval))
	case o.Reason == model.ReasonFirst:
		s.Note = fmt.Sprintf("Alerts of a new group wait for others like them: group_wait is %s.", timeline.Span(g.Route.GroupWait))
	}
	return s
}

// Ack returns the newest acknowledgment of the group's lead alert, or nil unless all unmuted alerts
// of the group are acknowledged.
func (t *Explainer) Ack(g *Group) *model.Ack {
	now := t.opts.Now()
	idle := func(a dispatcher.GroupedAlert) bool {
		return StateOf(&a) == Firing && len(t.opts.Acks(a.Alert, now)) == 0
	}
	if g.Held || slices.ContainsFunc(g.Alerts, idle) {
		return nil
	}
	if all := t.opts.Acks(g.Lead.Alert, now); len(all) > 0 { // it may have just expired
		return all[0]
	}
	return nil
}

// AckVerdict returns the verdict for acknowledged alerts.
func Acked(a *model.Ack) timeline.Verdict {
	return timeline.Verdict{First: a.By + " is on it", Then: "acknowledged", At: model.AtMillis(a.At), After: "ago", Note: a.Comment}
}

// ackStep describes an acknowledgment.
func acked(a *model.Ack) timeline.Step {
	return timeline.Step{At: model.AtMillis(a.At), Kind: timeline.Attended, Text: a.By + " is on it", Note: a.Comment}
}

// addNotes adds the group's notes to the steps of s. Notes from an earlier firing come first.
func (t *Explainer) addNotes(s *timeline.Story) {
	for _, n := range t.opts.Notes(GroupID(s.Receiver, s.Group)) {
		s.Steps = append(s.Steps, timeline.Step{At: model.AtMillis(n.At), Kind: timeline.Noted, Text: "Note by " + n.By, Note: n.Text, NoteID: n.ID})
	}
	slices.SortStableFunc(s.Steps, func(a, b timeline.Step) int { return a.At.Compare(b.At.Time) })
}

// Recent summarizes the last 24 hours of each alert for lists, based on this node's history. It is
// immutable.
type Recent struct {
	// starts holds the start of each past firing of an alert, in ascending order.
	began map[model.AlertHash][]time.Time
	// expired is when a silence stopped muting an alert, or the zero time while it still does.
	expired map[model.AlertHash]time.Time
}

// Recent scans the whole history, so call it once per list.
func (t *Explainer) Recent() *Recent {
	r := &Recent{make(map[model.AlertHash][]time.Time), make(map[model.AlertHash]time.Time)}
	for c := range t.opts.Changes.All() {
		switch c.Kind {
		case event.Resolved, event.TimedOut:
			// Several groups may observe the same end.
			if known := r.began[c.Hash]; len(known) == 0 || c.StartsAt.After(known[len(known)-1]) {
				r.began[c.Hash] = append(known, c.StartsAt)
			}
			delete(r.expired, c.Hash)
		case event.Inhibited, event.Muted:
			delete(r.expired, c.Hash)
		case event.Silenced:
			r.expired[c.Hash] = time.Time{}
		case event.Unmuted:
			if at, silenced := r.expired[c.Hash]; silenced && at.IsZero() {
				r.expired[c.Hash] = c.At
			}
		}
	}
	return r
}

// Again describes how often an alert has fired, up to and including the firing that started at
// began, for example "9th time in 24 h". It returns "" for the first time.
func (r *Recent) Again(of model.AlertHash, began time.Time) string {
	n := 1
	for _, earlier := range r.began[of] {
		if earlier.Before(began) {
			n++
		}
	}
	if n == 1 {
		return ""
	}
	suffix := "th"
	if last := n % 10; last <= 3 && n%100/10 != 1 {
		suffix = [...]string{"th", "st", "nd", "rd"}[last]
	}
	return fmt.Sprintf("%d%s time in 24 h", n, suffix)
}

// SilenceExpired returns when the last silence that muted an alert expired, or the zero time if
// none has since the alert started.
func (r *Recent) SilenceExpired(of model.AlertHash) time.Time { return r.expired[of] }
