package why

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
)

// ParallelGroups indexes the groups that have exactly the same alerts, as when "continue: true" routes them to
// a pager and to a chat. People see such groups as one problem. It is immutable.
type ParallelGroups struct {
	byGroup map[viewKey][]*dispatcher.GroupView
}

type viewKey struct{ receiver, ledgerKey string }

// FindParallelGroups returns the index for the result of one call of Dispatcher.Groups. It refers to views.
func FindParallelGroups(views []dispatcher.GroupView) ParallelGroups {
	byAlerts := make(map[string][]*dispatcher.GroupView)
	for i := range views {
		v := &views[i]
		if len(v.Alerts) == 0 || len(v.Alerts[0].Receivers) == 1 {
			continue // that alert is in no other group
		}
		hashes := make([]model.AlertHash, len(v.Alerts))
		for j, a := range v.Alerts {
			hashes[j] = a.Alert.Hash
		}
		key, _ := model.NewAlertSet(hashes...).MarshalBinary() // it never fails
		byAlerts[string(key)] = append(byAlerts[string(key)], v)
	}
	t := ParallelGroups{byGroup: make(map[viewKey][]*dispatcher.GroupView)}
	for _, same := range byAlerts {
		// The most specific labels come first, because a new silence starts from them.
		slices.SortStableFunc(same, func(a, b *dispatcher.GroupView) int {
			return cmp.Or(model.TrueFirst(len(a.MutedBy) == 0, len(b.MutedBy) == 0), b.Labels.Len()-a.Labels.Len())
		})
		for _, v := range same {
			t.byGroup[viewKey{v.Receiver, v.LedgerKey}] = same
		}
	}
	return t
}

// Of returns the group of v and its parallel groups. The first of them represents all; no time interval mutes it,
// unless that is so for all. The caller must not modify the result.
func (t ParallelGroups) Of(v *dispatcher.GroupView) []*dispatcher.GroupView {
	if same := t.byGroup[viewKey{v.Receiver, v.LedgerKey}]; len(same) > 1 {
		return same
	}
	return []*dispatcher.GroupView{v}
}

// Groups is like Of for a group that may have been reduced to some of its alerts. It reduces the
// parallel groups likewise.
func (t ParallelGroups) Groups(g *Group) (all []*Group) {
	views := t.Of(g.View)
	if len(views) == 1 {
		return []*Group{g}
	}
	kept := make(map[model.AlertHash]bool, len(g.View.Alerts))
	for _, a := range g.View.Alerts {
		kept[a.Alert.Hash] = true
	}
	for _, v := range views {
		part := *v
		part.Alerts = slices.DeleteFunc(slices.Clone(v.Alerts), func(a dispatcher.GroupedAlert) bool { return !kept[a.Alert.Hash] })
		all = append(all, new(NewGroup(&part)))
	}
	return all
}

// rankedVerdict is the verdict for one of several parallel groups, with the facts that rank it.
type rankedVerdict struct {
	timeline.Verdict
	// reached is set if the receiver was notified, and hasStage if the detail is about an escalation
	// or a fallback.
	reached, hasStage bool
}

func (v *rankedVerdict) announcesStage() bool { return v.hasStage && v.TimeSuffix == "" }

// JointVerdict returns one verdict for the result of ParallelGroups.Groups. Its summary names every receiver,
// failures first. Its detail is the most pressing one, such as the next escalation.
func (ex *Explainer) JointVerdict(groups []*Group) timeline.Verdict {
	if len(groups) == 1 || groups[0].Held {
		return ex.Verdict(groups[0])
	}
	now := ex.opts.Now()
	all := make([]rankedVerdict, len(groups))
	for i, g := range groups {
		all[i] = ex.rankedVerdict(g, now)
	}
	slices.SortStableFunc(all, func(a, b rankedVerdict) int { return model.TrueFirst(a.Failed, b.Failed) })
	var summaries []string
	for _, v := range all {
		// One group cannot tell whether anyone was reached.
		if s := strings.TrimPrefix(v.Summary, noOneReached); !slices.Contains(summaries, s) {
			summaries = append(summaries, s)
		}
	}
	joint := slices.MinFunc(all, func(a, b rankedVerdict) int {
		return cmp.Or(
			model.TrueFirst(a.announcesStage(), b.announcesStage()), model.TrueFirst(a.Failed, b.Failed),
			model.TrueFirst(a.hasStage, b.hasStage), model.TrueFirst(a.reached, b.reached),
			cmp.Compare(a.At.Sub(now).Abs(), b.At.Sub(now).Abs()),
		)
	}).Verdict
	joint.Summary = strings.Join(summaries, " · ")
	joint.Detail = ex.reword(joint.Detail)
	joint.Failed = all[0].Failed
	return joint
}

// rankedVerdict returns a verdict whose summary names the receiver, and is true beside any other detail.
func (ex *Explainer) rankedVerdict(g *Group, now time.Time) rankedVerdict {
	receiver := g.View.Receiver
	if g.Held {
		return rankedVerdict{Verdict: timeline.Verdict{Summary: receiver + ": muted"}}
	}
	outlooks := ex.opts.Dispatcher.Outlook(g.View)
	own := briefVerdict(receiver, outlooks, now)
	v := rankedVerdict{Verdict: ex.withEscalation(g, own), reached: slices.ContainsFunc(outlooks, isNotified)}
	v.hasStage = v.Detail != own.Detail
	switch {
	case len(outlooks) == 0:
		v.Verdict = timeline.Verdict{Summary: receiver + ": no integrations"}
	case !v.reached && !v.Failed:
		v.Summary = receiver + ": not yet"
	}
	return v
}

// JointStory returns the first of the stories of parallel groups, with the steps of all. A step that they share appears
// once, and one that concerns only some of them begins with the receiver.
func JointStory(stories []*timeline.Story) timeline.Story {
	joint := *stories[0]
	if len(stories) == 1 {
		return joint
	}
	joint.Steps = nil
	for i, s := range stories {
		joint.Notified = joint.Notified || s.Notified
		for _, step := range s.Steps {
			has := func(other *timeline.Story) bool { return hasStep(other, &step) }
			lacks := func(other *timeline.Story) bool { return !has(other) }
			isMute := step.Kind == timeline.Held || step.Kind == timeline.Unmuted
			switch {
			case step.Receiver == "" && slices.ContainsFunc(stories[:i], has):
				continue
			case step.Receiver == s.Receiver, isMute && slices.ContainsFunc(stories, lacks):
				step.Text = s.Receiver + ": " + step.Text
			}
			joint.Steps = append(joint.Steps, step)
		}
	}
	slices.SortStableFunc(joint.Steps, func(a, b timeline.Step) int {
		return cmp.Or(model.TrueFirst(a.Kind != timeline.Next, b.Kind != timeline.Next), byTime(a, b))
	})
	return joint
}

// hasStep ignores the time, because each group notices a change at its own pace.
func hasStep(s *timeline.Story, step *timeline.Step) bool {
	return slices.ContainsFunc(s.Steps, func(other timeline.Step) bool {
		return other.Kind == step.Kind && other.Text == step.Text && other.NoteID == step.NoteID
	})
}
