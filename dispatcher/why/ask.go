package why

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
)

// MaxStories is the maximum number of stories in a result of Ask.
const MaxStories = 3

// Ask explains the alerts that match all matchers, most urgent group first. Resolved alerts are
// included only if no firing alert matches.
func (t *Explainer) Ask(ms []*labels.Matcher) timeline.Answer {
	filter := match.NewFilter(ms)
	takes := func(a *alert.Alert, _ dispatcher.AlertStatus) bool { return filter.Match(a.Labels) }
	answer := timeline.Answer{Now: model.At(t.opts.Now()), Stories: []timeline.Explanation{}}
	firing := t.opts.Dispatcher.Groups(dispatcher.GroupFilter{Alert: takes})
	groups := make([]Group, len(firing))
	for i := range firing {
		groups[i] = NewGroup(&firing[i])
	}
	slices.SortFunc(groups, func(a, b Group) int { return ByUrgency(&a, &b) })
	for i := range groups[:min(len(groups), MaxStories)] {
		answer.Stories = append(answer.Stories, t.explain(&groups[i]))
	}
	answer.More = len(groups) - len(answer.Stories)
	if len(groups) > 0 {
		return answer
	}
	ended := t.ended(filter, takes)
	for i := range ended[:min(len(ended), MaxStories)] {
		answer.Stories = append(answer.Stories, t.explainEnded(&ended[i]))
	}
	answer.More = len(ended) - len(answer.Stories)
	if len(ended) > 0 {
		return answer
	}
	recorded := t.recorded(ms)
	answer.Nothing = t.nothing(ms, len(recorded) == 0)
	answer.Stories = append(answer.Stories, recorded[:min(len(recorded), MaxStories)]...)
	answer.More = len(recorded) - len(answer.Stories)
	return answer
}

func (t *Explainer) explain(g *Group) timeline.Explanation {
	out := timeline.Explanation{Story: t.Story(g)}
	switch ack := t.Ack(g); {
	case ack != nil:
		out.Verdict = Acked(ack)
	case g.Held:
		out.Verdict = t.heldBy(g)
	default:
		out.Verdict = t.withEscalation(g, verdictOf(g.Receiver, t.outlook(g), t.opts.Now()))
	}
	return out
}

func (t *Explainer) explainEnded(e *Ended) timeline.Explanation {
	out := timeline.Explanation{Story: t.OverStory(e), Verdict: timeline.Verdict{First: "Over", Then: "no one was notified"}}
	if out.Notified {
		out.Verdict.Then = "receiver " + e.Receiver + " was notified"
	}
	return out
}

// matchingEnded returns the groups whose matching alerts have ended: first those that the
// dispatcher still has, then those from this node's history.
func (t *Explainer) ended(filter alert.Filter, takes func(*alert.Alert, dispatcher.AlertStatus) bool) []Ended {
	var out []Ended
	seen := make(map[string]bool)
	views := t.opts.Dispatcher.Groups(dispatcher.GroupFilter{Alert: takes, Resolved: true})
	for i := range views {
		out = append(out, endedNow(&views[i], t.opts.Now()))
		seen[GroupID(views[i].Receiver, views[i].LedgerKey)] = true
	}
	for _, e := range t.Ended(filter.Match) {
		if !seen[GroupID(e.Receiver, e.Group)] {
			out = append(out, e)
		}
	}
	return out
}

// explainNoMatch returns the sentences for a query that matches no alert. They state how far back
// the history goes and which alerts were dropped. With hints, they also mention similar alerts and
// whether any alerts arrive at all.
func (t *Explainer) nothing(ms []*labels.Matcher, hints bool) []string {
	now := t.opts.Now()
	if t.opts.Dispatcher.RunningConfig().Routes == nil {
		return []string{"There is no configuration yet, so no one is notified."}
	}
	since, drops := timeline.Clock(t.opts.Changes.Since(), now), t.drops(now)
	out := []string{"No node has received an alert like this since " + since + " UTC."}
	if len(drops) > 0 {
		out = append([]string{"No alert like this was accepted since " + since + " UTC. It may be among the alerts that this node dropped; `tocsin doctor` says what to do."}, drops...)
	}
	if !hints {
		return out
	}
	if near := t.near(ms); near != "" {
		return append(out, near)
	}
	if len(drops) > 0 {
		return out
	}
	switch at, from := t.opts.Changes.LastPost(); {
	case at.IsZero():
		out = append(out, "No Prometheus has sent alerts to this node since then. Is this node among its alertmanagers? `tocsin doctor` checks it.")
	default:
		out = append(out, fmt.Sprintf("Alerts do come in: the last ones %s ago, from %s. Does the rule fire? Prometheus shows it at /alerts.", timeline.Span(now.Sub(at)), from))
	}
	return out
}

// describeDrops describes the alerts that this node dropped recently, in one sentence per reason.
func (t *Explainer) drops(now time.Time) (out []string) {
	if t.opts.Losses == nil {
		return nil
	}
	for _, l := range t.opts.Losses() {
		what := "Alerts dropped as invalid"
		switch l.Reason {
		case model.LossRepaired:
			continue
		case model.LossRequest:
			what = "Requests dropped as unreadable"
		case model.LossAlertnameLimit:
			what = "Alerts dropped at --alerts.per-alertname-limit"
		case model.LossTeamLimit:
			what = "Alerts dropped at their team's max_alerts"
		default:
		}
		out = append(out, fmt.Sprintf("%s: %d, the last at %s UTC from %s (%s).", what, l.Count, timeline.Clock(l.Last.Time, now), l.From, l.Example))
	}
	return out
}

// maxNearValues is the maximum number of label values that describeNearMisses lists.
const maxNear = 5

// describeNearMisses finds alerts that match all matchers but one, and lists their values for that
// matcher's label. It returns "" if there are none.
func (t *Explainer) near(ms []*labels.Matcher) string {
	values := make([]map[string]struct{}, len(ms))
	t.opts.Dispatcher.Groups(dispatcher.GroupFilter{Resolved: true, Alert: func(a *alert.Alert, _ dispatcher.AlertStatus) bool {
		if i, ok := onlyMiss(ms, a.Labels); ok {
			if values[i] == nil {
				values[i] = make(map[string]struct{})
			}
			values[i][a.Labels.Get(ms[i].Name)] = struct{}{}
		}
		return false
	}})
	for i := len(ms) - 1; i >= 0; i-- {
		all := slices.Sorted(maps.Keys(values[i]))
		if ms[i].Name == "alertname" {
			all = slices.DeleteFunc(all, func(name string) bool { return !alike(name, ms[i].Value) })
		}
		if len(all) == 0 {
			continue
		}
		text := strings.Join(all[:min(len(all), maxNear)], ", ")
		if len(all) > maxNear {
			text += fmt.Sprintf(" and %d more", len(all)-maxNear)
		}
		if text == "" {
			return fmt.Sprintf("There are alerts like it without the label %s.", ms[i].Name)
		}
		return fmt.Sprintf("There are alerts like it with another %s: %s.", ms[i].Name, text)
	}
	return ""
}

// onlyMiss returns the index of the only matcher that does not match ls. It returns false if there
// is no such matcher, or several.
func onlyMiss(ms []*labels.Matcher, ls alert.Labels) (int, bool) {
	miss := -1
	for i, m := range ms {
		if match.MatchesValue(m, ls.Get(m.Name)) {
			continue
		}
		if miss >= 0 {
			return 0, false
		}
		miss = i
	}
	return miss, miss >= 0
}

// isSimilar reports whether one name contains the other, ignoring case.
func alike(a, b string) bool {
	a, b = strings.ToLower(a), strings.ToLower(b)
	return a != "" && b != "" && (strings.Contains(a, b) || strings.Contains(b, a))
}
