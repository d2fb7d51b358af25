package history

import (
	"slices"

	"tocsin/fsm/model"
)

// addNotes gives each note to the run that it was added to, or else to the one that had begun last, even if that had ended.
func (b *builder) addNotes() {
	if len(b.src.Notes) == 0 {
		return
	}
	byGroup := make(map[string][]*model.Note)
	for _, n := range b.src.Notes {
		for _, id := range n.GroupIDs() {
			byGroup[id] = append(byGroup[id], n)
		}
	}
	for _, g := range b.groups {
		for _, n := range byGroup[g.groupID()] {
			var last *span
			at := n.RunOf(g.groupID())
			for _, s := range g.spans {
				if s.start <= at && !s.isBlank() && (last == nil || s.start > last.start) {
					last = s
				}
			}
			if last != nil {
				last.notes = append(last.notes, n)
			}
		}
	}
}

// otherNotes returns the result for History.OtherNotes.
func (q *Query) otherNotes(all []*model.Note, placed map[*model.Note]bool, period interval) (others []*model.Note) {
	for _, n := range all {
		if !placed[n] && period.contains(n.At) && q.selectsNote(n) {
			others = append(others, n)
		}
	}
	return others
}

// selectsNote reports whether q selects a note without a run, apart from its time. The receiver and the
// labels of its groups are unknown.
func (q *Query) selectsNote(n *model.Note) bool {
	if q.Receiver != "" || len(q.Matchers) > 0 || q.Group != "" && !slices.Contains(n.Groups, q.Group) {
		return false
	}
	return q.Match == nil || q.Match(&Run{ParallelIDs: n.GroupIDs(), Title: n.About, Notes: []*model.Note{n}})
}

// addNotes adds those of the notes that the run lacks, because one note can belong to several groups.
func (r *Run) addNotes(notes []*model.Note) {
	for _, n := range notes {
		if !slices.Contains(r.Notes, n) {
			r.Notes = append(slices.Clip(r.Notes), n)
		}
	}
}

// Mark returns a time that selects an ended run among those of its group, or 0 if the run is open. It is near the end,
// because the start moves when old records are deleted.
func (r *Run) Mark() model.Millis {
	if r.Open {
		return 0
	}
	return max(model.MillisOf(r.Start), model.MillisOf(r.End)-1)
}

// HasBegunBy reports whether the run began by the time of a Mark. The last such run is the marked one.
func (r *Run) HasBegunBy(mark model.Millis) bool { return model.MillisOf(r.Start) <= mark }
