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

// upcomingSteps describes the next notifications, assuming that nothing changes.
func (ex *Explainer) upcomingSteps(g *Group, ack *model.Ack, out []dispatcher.Outlook) []timeline.Step {
	if len(out) == 0 {
		return nil
	}
	var steps []timeline.Step
	status := ex.opts.Status()
	if node := &status.Node; node.Paused != "" {
		steps = append(steps, timeline.Step{At: model.At(ex.opts.Now()), Kind: timeline.Paused, Text: "Paused", Note: node.Paused})
	}
	names := IntegrationNames(out)
	for i := range out {
		o := &out[i]
		switch {
		case o.Limit != nil:
			steps = append(steps, rateLimitStep(names[i], o, ex.opts.Now()))
		case o.Sending:
			steps = append(steps, sendingStep(names[i], nodeName(&status, o.Node), o.SendingSince, ex.opts.Now()))
		case !o.Next.IsZero() && o.ForwardTTL > 0 && o.Failures == 0:
			steps = append(steps, forwardStep(o))
		case !o.Next.IsZero():
			s := nextStep(names[i], o, g)
			if ack != nil && o.Reason == model.ReasonRepeat {
				s.Note = "If it still fires, and not before, because " + ack.By + " is on it."
			}
			steps = append(steps, withPartner(s, &o.Partner))
		}
	}
	return steps
}

// sendingStep describes a send that has no result yet.
func sendingStep(name, node string, began, now time.Time) timeline.Step {
	s := timeline.Step{At: model.At(now), Kind: timeline.Sending, Text: name + " is being notified", Note: "By " + node + "."}
	if isSlow(began, now) {
		s.At, s.Note = model.At(began), fmt.Sprintf("By %s, for %s now. The receiver has not responded.", node, timeline.Span(now.Sub(began)))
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
	case o.Notified && o.Reason == model.ReasonRepeat:
		s.Text, s.Note = name+" is notified again", "If it still fires."
	case g.Held:
		s.Note = "If it still fires, and nothing else mutes it."
	case g.View.Route == nil:
	case o.Reason == model.ReasonNewAlerts:
		s.Note = fmt.Sprintf("New alerts of a group that was notified wait for the group_interval of %s.", timeline.Span(g.View.Route.GroupInterval))
	case o.Reason == model.ReasonFirst:
		s.Note = fmt.Sprintf("Alerts of a new group wait for others like them: group_wait is %s.", timeline.Span(g.View.Route.GroupWait))
	}
	return s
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

// AckVerdict returns the verdict for acknowledged alerts.
func AckVerdict(a *model.Ack) timeline.Verdict {
	return timeline.Verdict{First: a.By + " is on it", Then: "acknowledged", At: model.AtMillis(a.At), After: "ago", Note: a.Comment}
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

// Recent summarizes the last 24 hours of each alert for lists, based on this node's history. It is
// immutable.
type Recent struct {
	// starts holds the start of each past firing of an alert, in ascending order.
	starts map[model.AlertHash][]time.Time
	// expired is when a silence stopped muting an alert, or the zero time while it still does.
	expired map[model.AlertHash]time.Time
}

// Recent scans the whole history, so call it once per list.
func (ex *Explainer) Recent() *Recent {
	r := &Recent{make(map[model.AlertHash][]time.Time), make(map[model.AlertHash]time.Time)}
	for c := range ex.opts.Changes.All() {
		switch c.Kind {
		case event.Resolved, event.TimedOut:
			// Several groups may observe the same end.
			if known := r.starts[c.Hash]; len(known) == 0 || c.StartsAt.After(known[len(known)-1]) {
				r.starts[c.Hash] = append(known, c.StartsAt)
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
func (r *Recent) Again(hash model.AlertHash, began time.Time) string {
	n := 1
	for _, earlier := range r.starts[hash] {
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
func (r *Recent) SilenceExpired(hash model.AlertHash) time.Time { return r.expired[hash] }
