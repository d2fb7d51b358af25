package why

import (
	"slices"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

// Ack returns who works on a group: on all of its alerts that fire. Of several it is the
// newest one of the alert that stands for the group. Nil: nobody does.
func (t *Teller) Ack(g *Group) *model.Ack {
	now := t.opts.Now()
	idle := func(a dispatcher.GroupedAlert) bool {
		return StateOf(&a) == Firing && len(t.opts.Acks(a.Alert, now)) == 0
	}
	if g.Held || slices.ContainsFunc(g.Alerts, idle) {
		return nil
	}
	if all := t.opts.Acks(g.Lead.Alert, now); len(all) > 0 { // it may have ended since
		return all[0]
	}
	return nil
}

// Acked says who works on alerts, and since when.
func Acked(a *model.Ack) Verdict {
	return Verdict{First: a.By + " is on it", Then: "acknowledged", At: model.AtMillis(a.At), After: "ago", Note: a.Comment}
}

// acked is the step of a story about who works on it.
func acked(a *model.Ack) Step {
	return Step{At: model.AtMillis(a.At), Kind: Attended, Text: a.By + " is on it", Note: a.Comment}
}

// addNotes puts the notes of the group among the steps. Those of an earlier time that it
// fired come first.
func (t *Teller) addNotes(s *Story) {
	for _, n := range t.opts.Notes(GroupID(s.Receiver, s.Group)) {
		s.Steps = append(s.Steps, Step{At: model.AtMillis(n.At), Kind: Noted, Text: "Note by " + n.By, Note: n.Text, NoteID: n.ID})
	}
	slices.SortStableFunc(s.Steps, func(a, b Step) int { return a.At.Compare(b.At.Time) })
}
