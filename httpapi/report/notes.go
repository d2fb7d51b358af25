package report

import (
	"cmp"
	"slices"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// maxNotes limits the notes in a report.
const maxNotes = 100

// notes returns the newest notes among others and those of the runs, oldest first, and the number of older ones.
func (s *Summary) notes(others []*model.Note) (listed []apitypes.Note, more int) {
	all := slices.Clone(others)
	for _, r := range s.Runs {
		all = append(all, r.Notes...)
	}
	slices.SortFunc(all, func(a, b *model.Note) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.ID, b.ID)) })
	all = slices.Compact(all)
	more = max(0, len(all)-maxNotes)
	for _, n := range all[more:] {
		listed = append(listed, apitypes.NewNote(n))
	}
	return listed, more
}

func (m *markdown) notes(r *apitypes.Report) {
	m.heading("Notes", len(r.Notes))
	for _, n := range r.Notes {
		m.line("- %s %s, on **%s**:%s", DayClock(n.At.Time, m.now), escape(n.By), escape(n.About), quote(n.Text))
	}
	m.more(r.MoreNotes)
}
