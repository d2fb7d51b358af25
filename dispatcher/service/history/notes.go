package history

import (
	"slices"

	"tocsin/fsm/model"
)

// addNotes gives each note to the run of its group that had begun last, even if that had ended.
func (b *builder) addNotes() {
	if len(b.src.Notes) == 0 {
		return
	}
	byGroup := make(map[string][]*model.Note)
	for _, n := range b.src.Notes {
		for _, id := range n.Groups {
			byGroup[id] = append(byGroup[id], n)
		}
	}
	for _, g := range b.groups {
		for _, n := range byGroup[g.groupID()] {
			var last *span
			for _, s := range g.spans {
				if s.start <= n.At && !s.isBlank() && (last == nil || s.start > last.start) {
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
	return q.Match == nil || q.Match(&Run{ParallelIDs: n.Groups, Title: n.About, Notes: []*model.Note{n}})
}

// addNotes adds those of the notes that the run lacks, because one note can belong to several groups.
func (r *Run) addNotes(notes []*model.Note) {
	for _, n := range notes {
		if !slices.Contains(r.Notes, n) {
			r.Notes = append(slices.Clip(r.Notes), n)
		}
	}
}
