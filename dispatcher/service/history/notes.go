package history

import (
	"slices"

	"tocsin/fsm/model"
)

// addNotes gives each note to the run of its group that had begun last, even if that had ended. It returns
// the notes that have no such run.
func (b *builder) addNotes() (others []*model.Note) {
	if len(b.src.Notes) == 0 {
		return nil
	}
	byGroup := make(map[string][]*model.Note)
	for _, n := range b.src.Notes {
		for _, id := range n.Groups {
			byGroup[id] = append(byGroup[id], n)
		}
	}
	hasRun := make(map[*model.Note]bool)
	for _, g := range b.groups {
		for _, n := range byGroup[g.groupID()] {
			var last *span
			for _, s := range g.spans {
				if s.start <= n.At && !s.isBlank() && (last == nil || s.start > last.start) {
					last = s
				}
			}
			if last != nil {
				last.notes, hasRun[n] = append(last.notes, n), true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(b.src.Notes), func(n *model.Note) bool { return hasRun[n] })
}

// selectsNote reports whether q selects a note without a run, apart from its time. The receiver and the
// labels of its groups are unknown.
func (q *Query) selectsNote(n *model.Note) bool {
	if q.Receiver != "" || len(q.Matchers) > 0 || q.Group != "" && !slices.Contains(n.Groups, q.Group) {
		return false
	}
	return q.Match == nil || q.Match(&Run{TwinIDs: n.Groups, Title: n.About, Notes: []*model.Note{n}})
}

// addNotes adds those of the notes that the run lacks, because one note can belong to several groups.
func (r *Run) addNotes(notes []*model.Note) {
	for _, n := range notes {
		if !slices.Contains(r.Notes, n) {
			r.Notes = append(slices.Clip(r.Notes), n)
		}
	}
}
