package why

import (
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Answer is what became of the alerts that somebody asks about.
type Answer struct {
	// Now is when it was asked, by the node's clock.
	Now     model.Time `json:"now"`
	Stories []Told     `json:"stories"`
	// More counts the groups that are not told of.
	More int `json:"more_groups,omitempty"`
	// Nothing says, where this node remembers no such alert, what is known instead, a
	// sentence each. Stories are of the delivery history then.
	Nothing []string `json:"nothing,omitempty"`
}

// Told is a story with its verdict.
type Told struct {
	Verdict Verdict `json:"verdict"`
	Story
}

// MaxStories bounds the stories of an answer.
const MaxStories = 3

// Ask tells of the alerts that all matchers match, the worst group first. What fires comes
// before what is over; that is told of only if nothing fires.
func (t *Teller) Ask(ms []*labels.Matcher) Answer {
	filter := alert.NewFilter(ms)
	takes := func(a *alert.Alert, _ dispatcher.AlertStatus) bool { return filter.Match(a.Labels) }
	answer := Answer{Now: model.At(t.opts.Now()), Stories: []Told{}}
	firing := t.opts.Dispatcher.Groups(dispatcher.GroupFilter{Alert: takes})
	groups := make([]Group, len(firing))
	for i := range firing {
		groups[i] = NewGroup(&firing[i])
	}
	slices.SortFunc(groups, func(a, b Group) int { return ByUrgency(&a, &b) })
	for i := range groups[:min(len(groups), MaxStories)] {
		answer.Stories = append(answer.Stories, t.tell(&groups[i]))
	}
	answer.More = len(groups) - len(answer.Stories)
	if len(groups) > 0 {
		return answer
	}
	ended := t.ended(filter, takes)
	for i := range ended[:min(len(ended), MaxStories)] {
		answer.Stories = append(answer.Stories, t.tellEnded(&ended[i]))
	}
	answer.More = len(ended) - len(answer.Stories)
	if len(ended) > 0 {
		return answer
	}
	recorded := t.recorded(ms)
	if answer.Nothing = t.nothing(ms); len(recorded) > 0 {
		answer.Nothing = answer.Nothing[:1] // what else to look for is no matter then
	}
	answer.Stories = append(answer.Stories, recorded[:min(len(recorded), MaxStories)]...)
	answer.More = len(recorded) - len(answer.Stories)
	return answer
}

func (t *Teller) tell(g *Group) Told {
	told := Told{Story: t.Story(g)}
	switch ack := t.Ack(g); {
	case ack != nil:
		told.Verdict = Acked(ack)
	case g.Held:
		told.Verdict = t.heldBy(g)
	default:
		told.Verdict = t.withEscalation(g, verdictOf(g.Receiver, t.outlook(g)))
	}
	return told
}

func (t *Teller) tellEnded(e *Ended) Told {
	told := Told{Story: t.OverStory(e), Verdict: Verdict{First: "Over", Then: "no one was notified"}}
	if told.Notified {
		told.Verdict.Then = "receiver " + e.Receiver + " was notified"
	}
	return told
}

// ended are the groups whose alerts are over: those that the dispatcher still has, and then
// those that this node remembers.
func (t *Teller) ended(filter alert.Filter, takes func(*alert.Alert, dispatcher.AlertStatus) bool) []Ended {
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
