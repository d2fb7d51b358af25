package why

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/inhibit"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// lastFiringChanges returns an alert's state changes since it last started firing, as seen by one
// of its groups, including the groups that the run has left after a route edit. run may be nil.
func (ex *Explainer) lastFiringChanges(hash model.AlertHash, receiver, group string, run *history.Run) []*statelog.Change {
	isOwn := func(c *statelog.Change) bool {
		if c.Group == "" || c.Group == group && c.Receiver == receiver {
			return true
		}
		return run != nil && slices.Contains(run.FormerIDs, model.GroupID(c.Receiver, c.Group))
	}
	var changes []*statelog.Change
	for c := range ex.opts.Changes.Of(model.AlertSet{hash}) {
		if !isOwn(&c) {
			continue
		}
		if n := len(changes); n > 0 && isEnd(changes[n-1]) {
			if isSameEnd(changes[n-1], &c) {
				continue
			}
			changes = nil
		}
		changes = append(changes, new(c))
	}
	slices.SortStableFunc(changes, func(a, b *statelog.Change) int { return a.At.Compare(b.At) })
	return changes
}

func isEnd(c *statelog.Change) bool {
	return c.Kind == statelog.Resolved || c.Kind == statelog.TimedOut
}

// isSameEnd reports whether two changes are one end of an alert, which several groups observed. Two
// ends also follow each other if the node learned of the second firing only from other nodes.
func isSameEnd(first, second *statelog.Change) bool {
	return isEnd(first) && isEnd(second) && !second.StartsAt.After(first.At)
}

// muteSteps describes each time that an alert was muted or unmuted.
func (ex *Explainer) muteSteps(all []*statelog.Change, rt *route.Route) []timeline.Step {
	var out []timeline.Step
	for _, c := range all {
		var s timeline.Step
		switch c.Kind {
		case statelog.Silenced:
			// Prefer the silence's start time, because the group notices a silence only at its next
			// tick. Use the time of the observation if the start is unknown or would be out of
			// order.
			s = ex.silencedStep(c.By)
			beforePrevious := len(out) > 0 && s.At.Before(out[len(out)-1].At.Time)
			if s.At.IsZero() || s.At.After(c.At) || beforePrevious {
				s.At = model.At(c.At)
			}
		case statelog.Inhibited:
			s = inhibitedStep(c.Source, c.By)
			s.At = model.At(c.At)
		case statelog.Muted:
			s = timeline.Step{At: model.At(c.At), Kind: timeline.Held, Text: MutedText(rt, c.By)}
		case statelog.Unmuted:
			out = ex.withUnmuted(out, c.At)
			continue
		case statelog.Resolved, statelog.TimedOut:
			out = ex.withExpiry(out, c.At)
			continue
		default:
			continue
		}
		if n := len(out); n > 0 && isSameMute(out[n-1], s) {
			continue // observed again, for example after a reload
		}
		out = append(ex.withExpiry(out, s.At.Time), s)
	}
	return out
}

func isSameMute(a, b timeline.Step) bool {
	return a.Kind == b.Kind && a.Text == b.Text && a.Silence == b.Silence
}

// withExpiry appends the end of the silence that the last step describes, if it expired before the
// given time. The group notices that only at its next tick, and not at all if the alert ends first.
func (ex *Explainer) withExpiry(steps []timeline.Step, before time.Time) []timeline.Step {
	if !endsMuted(steps) {
		return steps
	}
	last := &steps[len(steps)-1]
	s, ok := ex.opts.Silence(last.Silence)
	if !ok {
		return steps
	}
	end, known := silenceEnd(s, last.At.Time)
	if !known || !end.Before(before) {
		return steps
	}
	return append(steps, unmutedStep(last, model.MaxTime(end, last.At.Time)))
}

// silenceEnd returns the end of a silence that was active at the given time. A repeating silence may
// have moved on to a later window. Its rule then has the end, unless a user has changed the silence.
func silenceEnd(s *model.Silence, activeAt time.Time) (end time.Time, known bool) {
	if !s.Repeats() || !s.StartsAt.Time().After(activeAt) {
		return s.EndsAt.Time(), true
	}
	earlier := &model.Silence{EndsAt: model.MillisOf(activeAt), Annotations: s.Annotations}
	windows, _ := silence.NextWindows(earlier, activeAt, 1) // an invalid rule has no windows
	if len(windows) == 0 || s.UpdatedAt.Time().After(activeAt) {
		return time.Time{}, false
	}
	return windows[0].End, true
}

// withUnmuted ends the muting that the last step describes, if any. The alert was seen unmuted at the
// given time.
func (ex *Explainer) withUnmuted(steps []timeline.Step, seen time.Time) []timeline.Step {
	steps = ex.withExpiry(steps, seen)
	if !endsMuted(steps) {
		return steps
	}
	return append(steps, unmutedStep(&steps[len(steps)-1], seen))
}

func endsMuted(steps []timeline.Step) bool {
	return len(steps) > 0 && steps[len(steps)-1].Kind == timeline.Held
}

// unmutedStep returns the step that ends the muting described by muteStep.
func unmutedStep(muteStep *timeline.Step, at time.Time) timeline.Step {
	s := timeline.Step{At: model.At(at), Kind: timeline.Unmuted, Text: "Not muted any more"}
	switch {
	case muteStep.Silence != "":
		s.Text, s.Silence = "The silence expired", muteStep.Silence
	case muteStep.By != nil:
		s.Text = "Not inhibited any more"
	}
	return s
}

// currentMuteStep describes what mutes a group now.
func (ex *Explainer) currentMuteStep(g *Group) timeline.Step {
	a, now := g.Lead, ex.opts.Now()
	switch StateOf(a) {
	case Inhibited:
		by, rule, ok := ex.opts.Dispatcher.InhibitedBy(a.Alert)
		rules := ex.opts.Dispatcher.RunningConfig().InhibitRules
		if !ok || rule >= len(rules) {
			return timeline.Step{At: model.At(now), Kind: timeline.Held, Text: "Inhibited by another alert"}
		}
		s := inhibitedStep(by.Labels, inhibit.Explain(rule, rules[rule].Equal, a.Alert.Labels, by.Labels))
		s.At = model.At(model.MaxTime(alert.Time(by.StartsAt), alert.Time(a.Alert.StartsAt)))
		return s
	case Muted:
		_, until := ex.opts.Dispatcher.MutingIntervals(g.View.Route)
		return timeline.Step{
			At:    model.At(now),
			Kind:  timeline.Held,
			Text:  MutedText(g.View.Route, strings.Join(a.Status.MutedBy, ", ")),
			Until: model.At(until),
		}
	default:
		last := ex.lastSilence(a.Status.SilencedBy)
		if last == nil {
			return timeline.Step{At: model.At(now), Kind: timeline.Held, Text: "Silenced"}
		}
		s := ex.silencedStep(last.ID)
		s.Until = model.AtMillis(last.EndsAt)
		s.Note = commentWithRule(last, now)
		return s
	}
}

// withCurrentMute appends the alert's present mute state to the steps from muteSteps. That state is
// nil if nothing mutes the alert. If the last step already describes the same muting,
// withCurrentMute updates that step instead of adding one.
func (ex *Explainer) withCurrentMute(all []timeline.Step, current *timeline.Step, now time.Time) []timeline.Step {
	if current == nil {
		return ex.withUnmuted(all, now)
	}
	all = ex.withExpiry(all, current.At.Time)
	switch n := len(all); {
	case endsMuted(all) && all[n-1].Text == current.Text:
		all[n-1].Until, all[n-1].Note = current.Until, current.Note
		if n == 1 && current.At.Before(all[0].At.Time) {
			all[0].At = current.At
		}
		return all
	default:
		if n > 0 && current.At.Before(all[n-1].At.Time) {
			current.At = model.At(now)
		}
		return append(all, *current)
	}
}

func (ex *Explainer) silencedStep(id string) timeline.Step {
	s := timeline.Step{Kind: timeline.Held, Text: "Silenced", Silence: id}
	if known, ok := ex.opts.Silence(id); ok {
		s.At = model.AtMillis(known.StartsAt)
		s.Text = silencedText(known)
		s.Note = known.Comment
	}
	return s
}

// commentWithRule returns the comment of an active silence, followed by what its rule will do.
func commentWithRule(s *model.Silence, now time.Time) string {
	rule := silence.RuleText(s)
	switch next, _ := silence.NextWindows(s, now, 1); { // an invalid rule has no next window
	case rule == "":
		return s.Comment
	case silence.IsUntilResolved(s):
		rule = "expires earlier when its alerts have been resolved for " + wording.Duration(silence.ResolveDelay)
	case len(next) == 0:
		rule += "; this is the last window"
	default:
		rule += "; next " + next[0].Start.Format("Mon Jan 2 15:04 MST")
	}
	return strings.TrimSpace(s.Comment + " (" + rule + ")")
}

func inhibitedStep(by alert.Labels, rule string) timeline.Step {
	return timeline.Step{Kind: timeline.Held, Text: "Inhibited by " + describeAlert(by), Note: rule, By: by.Map()}
}

// MutedText says how the named time intervals mute a route, which may be nil.
func MutedText(rt *route.Route, by string) string {
	if rt.MutesOutside(by) {
		return "Muted outside of " + by
	}
	return "Muted by " + by
}

// maxDescribedLabels is the maximum number of labels that describeAlert includes.
const maxDescribedLabels = 3

// describeAlert names an alert in a sentence, by its name and a few distinguishing labels.
func describeAlert(ls alert.Labels) string {
	words := []string{"another alert"}
	if name := ls.Get("alertname"); name != "" {
		words[0] = name
	}
	for n, v := range ls.All() {
		if n != "alertname" && n != alert.SeverityLabel && len(words) <= maxDescribedLabels {
			words = append(words, n+"="+v)
		}
	}
	return strings.Join(words, " ")
}

// lastSilence returns the silence that expires last among the given IDs, or nil if none of them is
// known.
func (ex *Explainer) lastSilence(ids []string) (last *model.Silence) {
	for _, id := range ids {
		if s, ok := ex.opts.Silence(id); ok && (last == nil || s.EndsAt > last.EndsAt) {
			last = s
		}
	}
	return last
}

func silencedText(s *model.Silence) string { return "Silenced by " + authorOf(s) }

func authorOf(s *model.Silence) string { return cmp.Or(s.CreatedBy, "somebody") }
