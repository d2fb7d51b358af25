package why

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// stateOver is the state of an alert that no longer fires.
const stateOver = "over"

// EndedStory returns the story of the last run of a group that no longer fires. If only is not 0, the story is
// that of this ended alert, whose group may still fire. ok is false if nothing is known about them.
func (ex *Explainer) EndedStory(id string, only model.AlertHash) (s timeline.Story, ok bool) {
	all, p := ex.findEnded(func(ls alert.Labels) bool { return only == 0 || ls.Hash() == only }, id)
	for _, e := range all {
		if model.GroupID(e.receiver, e.group) == id || e.run != nil && slices.Contains(e.run.FormerIDs, id) {
			if only == 0 && e.run != nil && e.more+1 == maxEnds {
				e.more = max(e.more, e.run.Count-1)
			}
			return ex.explainEnded(e, p).Story, true
		}
	}
	return s, false
}

// RunStory returns the story of the ended run of a group that mark selects; see history.Run.Mark. ok is false if
// that run is not on record, or fires again.
func (ex *Explainer) RunStory(id string, mark model.Millis) (s timeline.Story, ok bool) {
	p := ex.readPast(history.Query{Group: id})
	later := slices.IndexFunc(p.Runs, func(r *history.Run) bool { return !r.HasBegunBy(mark) })
	switch {
	case later > 0 && !p.Runs[later-1].Open:
		return ex.explainEnded(endedFromRun(p.Runs[later-1], func(alert.Labels) bool { return true }), p).Story, true
	case later < 0 && len(p.Runs) > 0 && !p.Runs[len(p.Runs)-1].Open:
		return ex.EndedStory(id, 0) // this node may know more about the last run than its records
	}
	return s, false
}

// NotesStory returns a story with only the notes of a group, and the group's title. Notes outlive all other
// records of a group. ok is false if it has none.
func (ex *Explainer) NotesStory(id string) (s timeline.Story, title string, ok bool) {
	for _, n := range ex.opts.Notes(id) {
		s.Steps = append(s.Steps, noteStep(n))
		title = n.About
	}
	return s, title, len(s.Steps) > 0
}

// explainEnded tells the story of a group whose selected alerts have ended.
func (ex *Explainer) explainEnded(e *ended, p *past) timeline.Explanation {
	c := e.last
	s := timeline.Story{Labels: c.Labels.Map(), More: e.more, State: stateOver, Receiver: e.receiver, Group: e.group}
	if e.run != nil {
		s.Run = e.run.Mark()
	}
	// The route is nil unless the running configuration is the one that routed the alert.
	var rt *route.Route
	var ids []string
	var notifiesNoOne bool
	if p.lastEdit().Before(c.StartsAt) {
		running := ex.opts.Dispatcher.RunningConfig()
		rt, ids = ex.findRoute(e), running.Integrations[e.receiver]
		notifiesNoOne = rt != nil && len(ids) == 0 && running.OnCall[e.receiver] == ""
	}
	var changes []*statelog.Change
	if e.seen {
		changes = ex.lastFiringChanges(c.Hash, e.receiver, e.group, e.run)
	}
	q := &sentQuery{
		runs: p.runsOf(model.GroupID(e.receiver, e.group), c.At), receiver: e.receiver,
		alert: c.Hash, labels: c.Labels, since: firingSince(c.StartsAt, changes), until: c.At,
	}
	if e.seen {
		q.firedUntil = c.At
	}
	s.Steps = receivedSteps(c.StartsAt, changes)
	if !e.seen && e.hasSeveralAlerts() {
		s.Steps[0].Text = "The first alert of its group started firing"
	}
	s.Steps[0].Note = ex.Recent(c.Hash).Again(c.Hash, c.StartsAt)
	switch {
	case rt != nil:
		s.Steps = append(s.Steps, ex.routeStep(rt, c.Labels, e.receiver, displayNames(ids)))
		if notifiesNoOne {
			s.Steps = append(s.Steps, noIntegrationsStep(e.receiver))
		}
	case e.receiver != "" && (e.run == nil || q.wasIn(e.run, e.receiver, e.group)):
		s.Steps = append(s.Steps, q.rerouteSteps(e.run, c.StartsAt, routedStep(e.receiver))...)
	}
	muteSteps := ex.muteSteps(changes, rt)
	if len(muteSteps) == 0 {
		var labels *alert.Labels
		if e.seen {
			labels = &c.Labels
		}
		muteSteps = ex.recordedMuteSteps(e.run, labels, c.StartsAt, c.At)
	}
	q.muteSteps = muteSteps
	s.Steps = slices.Concat(s.Steps, muteSteps, ex.pastSteps(q, p))
	outcome := q.outcome()
	if len(outcome.groupReached) == 0 {
		outcome.gap = ex.recordGap(p, e)
	}
	outcome.stillKnown = rt != nil && ex.sendsNoResolved(e.receiver, ids) && q.isNamedInPrevious(e.run)
	s.Notified = len(outcome.reached) > 0
	if e.seen || !e.run.Open {
		s.Steps = append(s.Steps, e.endStep(outcome, muteSteps, rt, notifiesNoOne))
	}
	if len(outcome.groupReached) > 0 && rt != nil {
		s.Steps = append(s.Steps, ex.unreportedEndSteps(e, q, ids, isMutedAt(muteSteps, c.At))...)
	}
	s.Steps = sortSteps(s.Steps, c.StartsAt)
	s.Steps = append(s.Steps, e.givenUpSteps(q, rt, ex.opts.Now())...)
	ex.addNotes(&s)
	verdict := timeline.Verdict{Summary: "Over", Detail: ex.reword(outcome.text())}
	if e.receiver == "" || outcome.gap != "" {
		verdict.Detail = "no notification of it is on record"
	}
	if e.view != nil {
		outlooks := ex.opts.Dispatcher.Outlook(e.view)
		if waits := slices.Concat(ex.postponedEndSteps(e, outlooks), ex.distrustSteps(c.Hash, outlooks)); len(waits) > 0 {
			s.Steps = append(s.Steps, waits...)
			verdict.Summary = "Over, but its resolved notification waits"
		}
		upcoming := ex.upcomingSteps(&Group{View: e.view}, outlooks)
		isForOthers := func(s timeline.Step) bool { return s.Condition == ifStillFiring }
		s.Steps = append(s.Steps, slices.DeleteFunc(upcoming, isForOthers)...)
		if slices.ContainsFunc(outlooks, e.isRetried) {
			verdict.Summary = "Over, but its notification is still retried"
		}
	}
	return timeline.Explanation{Story: s, Verdict: verdict}
}

// postponedEndSteps names the integrations whose resolved notification waits for a shared incident. outlooks
// are those of the route's receiver.
func (ex *Explainer) postponedEndSteps(e *ended, outlooks []dispatcher.Outlook) (steps []timeline.Step) {
	for _, stage := range ex.opts.Dispatcher.Escalations(e.view) {
		outlooks = slices.Concat(outlooks, stage.Outlooks)
	}
	for i := range outlooks {
		if o := &outlooks[i]; o.Postponed.Has(e.last.Hash) {
			steps = append(steps, about(o, timeline.Step{
				At: model.At(ex.opts.Now()), Kind: timeline.Paused,
				Text: "The resolved notification to " + ex.outlookName(o) + " waits",
				Note: "It could close an incident that another route or receiver still needs.",
			}))
		}
	}
	return steps
}

// givenUpSteps says that no retry follows, if an integration's last attempt failed and the dispatcher
// has dropped the alert. Without a route that is unknown: a removed integration may still get the end.
func (e *ended) givenUpSteps(q *sentQuery, rt *route.Route, now time.Time) []timeline.Step {
	if e.view != nil || rt == nil || !e.seen && e.run.Open {
		return nil
	}
	hasLater := make(map[model.DeliveryKey]bool)
	for _, event := range slices.Backward(q.deliveries()) {
		d := event.Delivery
		if d.Outcome == model.OutcomeFailed && !hasLater[d.Key] {
			return []timeline.Step{{At: model.At(now), Kind: timeline.Over, Text: "Tocsin no longer retries the failed notifications of this alert"}}
		}
		hasLater[d.Key] = true
	}
	return nil
}

// isRetried reports whether a failing integration has yet to be notified that the alert fired.
func (e *ended) isRetried(o dispatcher.Outlook) bool {
	return o.Failures > 0 && o.NextFiring.Has(e.last.Hash) && !o.Known.Has(e.last.Hash)
}

func (e *ended) hasSeveralAlerts() bool { return e.run.Count > 1 || len(e.run.Alerts) > 1 }

// joinedFiringGroup reports whether the group fired before the alert. Runs are recorded in milliseconds.
func (e *ended) joinedFiringGroup() bool {
	return e.run != nil && e.run.Start.Before(e.last.StartsAt.Truncate(time.Millisecond))
}

// recordGap returns why the history may lack notifications that were sent about e, or "".
func (ex *Explainer) recordGap(p *past, e *ended) string {
	since := e.last.StartsAt
	overlaps := func(l model.QuorumLoss) bool { return l.Until.Time().After(since) && l.From.Time().Before(e.last.At) }
	switch status := ex.opts.Status(); {
	case p.err != nil:
		return "No notification is on record."
	case since.Before(p.CompleteFrom), history.Predates(since, p.Versions), e.run != nil && !e.joinedFiringGroup() && e.run.MayBeInherited():
		return "No notification is on record, but the history does not go back to the start of the alert."
	case status.Cluster.Origin != nil && since.Before(status.Cluster.Origin.At.Time):
		return "No notification is on record, but records may be missing, because the cluster " + status.Cluster.Origin.Describe() + "."
	case slices.ContainsFunc(p.QuorumLosses, overlaps):
		return "No notification is on record, but records may be missing, because the cluster had no quorum."
	case status.Partner != nil:
		return "No notification is on record here. Partner " + status.Partner.Name + " has its own history."
	case status.Cluster.Enabled && !status.Cluster.Quorum.Held:
		return "No notification is on record, but this node has no quorum. Another node may have sent one."
	default:
		return ""
	}
}

// findRoute returns the route of the running configuration that leads to the group, or nil.
func (ex *Explainer) findRoute(e *ended) *route.Route {
	if routes := ex.opts.Dispatcher.RunningConfig().Routes; routes != nil {
		for _, rt := range routes.Match(e.last.Labels) {
			if rt.Receiver == e.receiver && rt.LedgerKey(rt.GroupLabels(e.last.Labels)) == e.group {
				return rt
			}
		}
	}
	return nil
}

// endStep describes the end of the alert, and says why if no one was notified of it.
func (e *ended) endStep(o outcome, muteSteps []timeline.Step, rt *route.Route, notifiesNoOne bool) timeline.Step {
	c := e.last
	s := timeline.Step{At: model.At(c.At), Kind: timeline.Over, Text: "Resolved"}
	switch {
	case c.Kind == statelog.TimedOut:
		s.Text = "Over, because its source stopped sending it"
		s.Note = "The source did not report it as resolved."
	case e.seen:
	case e.run.EndUnknown:
		s.Text = "Ended at this time or later"
	case e.hasSeveralAlerts():
		s.Text = "The last alert of its group ended"
	default:
		s.Text = "Ended"
	}
	var reason string
	switch lasted := c.At.Sub(c.StartsAt); {
	case len(o.groupReached) > 0 || e.receiver == "" || notifiesNoOne: // other steps explain these
	case o.gap != "":
		reason = o.gap
	case o.failed:
		reason = "No one was reached while it fired."
	case endsMuted(muteSteps):
		by := muteSteps[len(muteSteps)-1].Text
		reason = "No one was notified: it was " + strings.ToLower(by[:1]) + by[1:] + " until then."
	case o.stillKnown:
		reason = "No one was notified: the last notification had it as firing already. " +
			"With send_resolved: false, the receiver never learned that it had resolved."
	case rt != nil && lasted < rt.GroupWait:
		reason = fmt.Sprintf("No one was notified: it lasted %s, and group_wait is %s.", wording.Roughly(lasted), wording.Duration(rt.GroupWait))
	case rt != nil && len(muteSteps) > 0 && c.At.Sub(muteSteps[len(muteSteps)-1].At.Time) < rt.GroupInterval:
		reason = fmt.Sprintf("No one was notified: it ended within the group_interval of %s after it was unmuted.",
			wording.Duration(rt.GroupInterval))
	case rt != nil && e.joinedFiringGroup() && lasted < rt.GroupInterval:
		reason = fmt.Sprintf("No one was notified: it lasted %s, and alerts of an existing group wait for up to the group_interval of %s.",
			wording.Roughly(lasted), wording.Duration(rt.GroupInterval))
	default:
		reason = "No one was notified."
	}
	s.Note = strings.TrimSpace(s.Note + " " + reason)
	return s
}

// sendsNoResolved reports whether all of a receiver's integrations have send_resolved: false.
func (ex *Explainer) sendsNoResolved(receiver string, ids []string) bool {
	noResolved := ex.opts.Dispatcher.RunningConfig().NoResolved
	return !slices.ContainsFunc(ids, func(id string) bool { return !noResolved[receiver+"/"+id] })
}

// unreportedEndSteps names the integrations that get no resolved notification.
func (ex *Explainer) unreportedEndSteps(e *ended, q *sentQuery, ids []string, wasMuted bool) (steps []timeline.Step) {
	running := ex.opts.Dispatcher.RunningConfig()
	for i, name := range displayNames(ids) {
		s := timeline.Step{At: model.At(e.last.At), Kind: timeline.Over}
		// The mute may have ended between the alert's end and the group's next tick.
		mayReportEnd := func(sent *history.Event) bool {
			return sent.Delivery.Key.Integration == ids[i] && sent.Delivery.Resolved > 0 && q.isAfterEnd(sent)
		}
		switch key := e.receiver + "/" + ids[i]; {
		case running.NoResolved[key]:
			s.Text, s.Note = name+" is not notified of that", "It has send_resolved: false."
		case wasMuted && !running.ResolvesMuted[key] && !slices.ContainsFunc(q.deliveries(), mayReportEnd):
			s.Text = name + " gets no resolved notification"
			s.Note = "The alert was muted when it resolved, and the receiver doesn't have resolve_muted: true."
		default:
			continue
		}
		steps = append(steps, s)
	}
	return steps
}

// isMutedAt reports whether the alert was muted at the given time.
func isMutedAt(muteSteps []timeline.Step, at time.Time) bool {
	held := false
	for i := range muteSteps {
		if !muteSteps[i].At.After(at) {
			held = muteSteps[i].Kind == timeline.Held
		}
	}
	return held
}

// recordedMuteSteps describes the silences of a run, which may be nil, between two times. It is for
// an alert that this node has not seen muted, as after a restart. It omits silences that don't match
// the alert's labels, which are nil if the story is about the whole group.
func (ex *Explainer) recordedMuteSteps(r *history.Run, labels *alert.Labels, from, until time.Time) (steps []timeline.Step) {
	if r == nil {
		return nil
	}
	for _, m := range r.Muted {
		outOfRange := m.Until.Before(from) || m.From.After(until)
		if m.Silence == nil || m.Until.IsZero() || outOfRange {
			continue
		}
		if matches, err := silence.Matcher(m.Silence); err != nil || labels != nil && !matches(*labels) {
			continue
		}
		// A period can outlast its silence, because the group notices the end only at its next tick.
		if end, known := silenceEnd(m.Silence, m.From); known && end.Before(from) {
			continue
		}
		s := ex.silencedStep(m.Silence.ID)
		s.At = model.At(m.From)
		steps = ex.withExpiry(append(steps, s), until)
	}
	return steps
}
