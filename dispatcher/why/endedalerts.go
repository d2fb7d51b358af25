package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
)

// Ended is a group whose alerts have ended. It is represented by the alert that ended last.
type Ended struct {
	Receiver, Group string
	// More is the number of alerts in the group besides the one that represents it.
	More int

	last  *event.Change
	route *route.Route
	// view is set while the dispatcher still has the group.
	view *dispatcher.GroupView
}

// Ended returns the groups of the selected alerts that ended in the last 24 hours, most recent
// first. It finds the alerts in this node's history, and routes them with the current
// configuration.
func (ex *Explainer) Ended(selects func(alert.Labels) bool) []Ended {
	routes := ex.opts.Dispatcher.RunningConfig().Routes
	if routes == nil {
		return nil
	}
	type place struct{ receiver, group string }
	at := make(map[place]int)
	var out []Ended
	changes := ex.lastEnds(selects)
	keys := ex.ledgerKeys(changes)
	for _, c := range changes {
		for _, rt := range routes.Match(c.Labels) {
			key := place{rt.Receiver, keys.groupKey(routes, rt, c)}
			i, found := at[key]
			if !found {
				at[key] = len(out)
				out = append(out, Ended{Receiver: key.receiver, Group: key.group, last: c, route: rt})
				continue
			}
			out[i].More++
			if c.At.After(out[i].last.At) {
				out[i].last = c
			}
		}
	}
	slices.SortStableFunc(out, func(a, b Ended) int { return b.last.At.Compare(a.last.At) })
	return out
}

// ledgerKeys maps each alert to the ledger entries that mention it.
type ledgerKeys map[model.AlertHash][]*model.Entry

func (ex *Explainer) ledgerKeys(changes []*event.Change) ledgerKeys {
	keys := make(ledgerKeys, len(changes))
	for _, c := range changes {
		keys[c.Hash] = nil
	}
	for e := range ex.opts.Entries() {
		for _, h := range slices.Concat(e.Must, e.Maybe, e.Resolved) {
			if entries, wanted := keys[h]; wanted {
				keys[h] = append(entries, e)
			}
		}
	}
	return keys
}

// groupKey returns the ledger key of an alert's group on a route. Editing a route changes its keys.
// If the alert was notified only before such an edit, groupKey returns the old key, under which the
// notifications are recorded.
func (k ledgerKeys) groupKey(routes *route.Tree, rt *route.Route, c *event.Change) string {
	ownKey := rt.LedgerKey(rt.GroupLabels(c.Labels))
	key, to := ownKey, dispatcher.Audience{Receiver: rt.Receiver, Labels: rt.GroupHash(c.Labels)}
	for _, e := range k[c.Hash] {
		switch receiver, group := e.Key.Routed(); {
		case receiver != rt.Receiver || e.Stamp < model.MillisOf(c.StartsAt):
		case group == ownKey:
			return ownKey
		case dispatcher.AudienceOf(e.Key) == to && dispatcher.HasLeft(routes, c.Labels, e.Key):
			key = group
		}
	}
	return key
}

// lastEnds returns the changes that ended the selected alerts, oldest first. It omits alerts that
// have started firing again.
func (ex *Explainer) lastEnds(selects func(alert.Labels) bool) []*event.Change {
	last := make(map[model.AlertHash]*event.Change)
	for c := range ex.opts.Changes.All() {
		previous, found := last[c.Hash]
		switch {
		case !found && !selects(c.Labels):
			last[c.Hash] = nil
		case found && previous == nil:
		case found && isEnd(previous) && isEnd(&c):
		default:
			last[c.Hash] = new(c)
		}
	}
	var out []*event.Change
	for _, c := range last {
		if c != nil && isEnd(c) {
			out = append(out, c)
		}
	}
	slices.SortFunc(out, func(a, b *event.Change) int { return a.At.Compare(b.At) })
	return out
}

// EndedStory returns the story of a group whose alerts have ended.
func (ex *Explainer) EndedStory(e *Ended) timeline.Story {
	c := e.last
	running := ex.opts.Dispatcher.RunningConfig()
	ids := running.Integrations[e.Receiver]
	names := displayNames(ids)
	s := timeline.Story{Labels: c.Labels.Map(), More: e.More, State: stateOver, Receiver: e.Receiver, Group: e.Group}
	changes := ex.lastFiringChanges(c.Hash, e.Receiver, e.Group)
	muteSteps := ex.muteSteps(changes, e.route)
	s.Steps = append(receivedSteps(c.StartsAt, changes), ex.routeStep(e.route, c.Labels, e.Receiver, names))
	s.Steps[0].Note = ex.Recent().Again(c.Hash, c.StartsAt)
	s.Steps = append(s.Steps, muteSteps...)
	q := &sentQuery{receiver: e.Receiver, group: e.Group, since: c.StartsAt, muteSteps: muteSteps, names: make(map[string]string)}
	for i, id := range ids {
		q.names[id] = names[i]
		if running.ResolvesMuted[e.Receiver+"/"+id] {
			q.resolvedAt = c.At
		}
	}
	sent := ex.sentSteps(q)
	s.Steps = append(s.Steps, sent...)
	s.Notified = slices.ContainsFunc(sent, func(s timeline.Step) bool {
		return s.Kind == timeline.Sent && (s.At.Before(c.At) || !isMutedAt(muteSteps, c.At))
	})
	if len(ids) == 0 {
		s.Steps = append(s.Steps, noIntegrationsStep(e.Receiver))
	}
	s.Steps = append(s.Steps, endStep(c, s.Notified, e.unnotifiedReason(muteSteps, ids)))
	for i, id := range ids {
		if s.Notified && running.NoResolved[e.Receiver+"/"+id] {
			s.Steps = append(s.Steps, timeline.Step{At: model.At(c.At), Kind: timeline.Over, Text: names[i] + " is not notified of that", Note: "It has send_resolved: false."})
		} else if s.Notified && isMutedAt(muteSteps, c.At) && !running.ResolvesMuted[e.Receiver+"/"+id] {
			s.Steps = append(s.Steps, timeline.Step{
				At: model.At(c.At), Kind: timeline.Over, Text: names[i] + " gets no resolved notification",
				Note: "The alert was muted when it resolved, and the receiver doesn't have resolve_muted: true.",
			})
		}
	}
	s.Steps = sortSteps(s.Steps, c.StartsAt)
	ex.addNotes(&s)
	if e.view != nil {
		s.Steps = append(s.Steps, ex.upcomingSteps(&Group{View: e.view}, nil, ex.opts.Dispatcher.Outlook(e.view))...)
	}
	return s
}

// stateOver is the state of an alert that no longer fires.
const stateOver = "over"

// endStep describes the end of an alert. If no one was notified of the alert, the step includes
// unnotifiedReason.
func endStep(c *event.Change, notified bool, unnotifiedReason string) timeline.Step {
	s := timeline.Step{At: model.At(c.At), Kind: timeline.Over, Text: "Resolved"}
	if c.Kind == event.TimedOut {
		s.Text, s.Note = "Over, because its source stopped sending it", "The source did not report it as resolved."
	}
	if !notified {
		s.Note = strings.TrimSpace(s.Note + " " + unnotifiedReason)
	}
	return s
}

// unnotifiedReason explains why no one was notified while the alert fired. It returns "" if the
// receiver has no integrations, because a separate step says so.
func (e *Ended) unnotifiedReason(muteSteps []timeline.Step, integrations []string) string {
	lasted := e.last.At.Sub(e.last.StartsAt)
	switch {
	case len(integrations) == 0:
		return ""
	case len(muteSteps) > 0 && muteSteps[len(muteSteps)-1].Kind == timeline.Held:
		by := muteSteps[len(muteSteps)-1].Text
		return "No one was notified: it was " + strings.ToLower(by[:1]) + by[1:] + " until then."
	case lasted < e.route.GroupWait:
		return fmt.Sprintf("No one was notified: it lasted %s, and group_wait is %s.", timeline.Span(lasted), timeline.Span(e.route.GroupWait))
	default:
		return "No one was notified."
	}
}

// endedFromView converts a dispatcher's group whose alerts have all ended. The dispatcher keeps
// such a group until all of its integrations have been notified.
func endedFromView(v *dispatcher.GroupView, now time.Time) Ended {
	e := Ended{Receiver: v.Receiver, Group: v.LedgerKey, More: len(v.Alerts) - 1, route: v.Route, view: v}
	for i := range v.Alerts {
		a := v.Alerts[i].Alert
		at, _ := a.ExpiresAt()
		c := event.Change{Kind: event.Resolved, At: at, StartsAt: alert.Time(a.StartsAt), Hash: a.Hash, Labels: a.Labels}
		if a.TimedOut(now) {
			c.Kind = event.TimedOut
		}
		if e.last == nil || at.After(e.last.At) {
			e.last = &c
		}
	}
	return e
}

// Recorded explains a group from the delivery history alone. It is for groups whose alerts ended
// before this node started.
func (ex *Explainer) Recorded(receiver, group string) timeline.Explanation {
	s := timeline.Story{Labels: route.ParseKeyLabels(group), State: stateOver, Receiver: receiver, Group: group}
	s.Steps = ex.sentSteps(&sentQuery{receiver: receiver, group: group})
	s.Notified = slices.ContainsFunc(s.Steps, func(s timeline.Step) bool { return s.Kind == timeline.Sent })
	ex.addNotes(&s)
	return timeline.Explanation{Story: s, Verdict: timeline.Verdict{First: "Over", Then: "only the notifications of its group are known"}}
}

// recordedMatches explains the closed groups in the ledger that may have contained a matching
// alert, most recently notified first. The result has one element per group, but only the first
// MaxStories elements are filled in; the rest serve as a count.
func (ex *Explainer) recordedMatches(ms []*labels.Matcher) []timeline.Explanation {
	last := make(map[model.DeliveryKey]time.Time)
	for e := range ex.opts.Entries() {
		var key model.DeliveryKey
		key.Receiver, key.Group = e.Key.Routed()
		if at := model.AtMillis(e.Stamp).Time; !e.IsOpen() && at.After(last[key]) && mayContain(route.ParseKeyLabels(key.Group), ms) {
			last[key] = at
		}
	}
	var keys []model.DeliveryKey
	for key := range last {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b model.DeliveryKey) int {
		return cmp.Or(last[b].Compare(last[a]), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Receiver, b.Receiver))
	})
	out := make([]timeline.Explanation, len(keys))
	for i, key := range keys {
		if i < MaxStories {
			out[i] = ex.Recorded(key.Receiver, key.Group)
		}
	}
	return out
}

// mayContain reports whether a group with these labels may have contained an alert that matches all
// matchers. Only matchers on the group's labels can be checked. There must be at least one such
// matcher, and all of them must match.
func mayContain(groupLabels map[string]string, ms []*labels.Matcher) bool {
	anyMatched := false
	for _, m := range ms {
		if value, has := groupLabels[m.Name]; has {
			if !match.MatchesValue(m, value) {
				return false
			}
			anyMatched = true
		}
	}
	return anyMatched
}
