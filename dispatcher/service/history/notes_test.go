package history_test

import (
	"testing"

	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
)

// The group may have fired again while it was muted, which a restarted node does not know.
func TestNoteAfterTheLastRunIsInItsPeriod(t *testing.T) {
	p := &past{Sources: history.Sources{Now: at(100)}}
	p.first("oncall", 1, down("db1", 0))
	p.resolved("oncall", 10, 9)
	p.Notes = []*model.Note{{At: ms(50), Groups: []string{model.GroupID("oncall", groupKey)}}}
	for from, want := range map[int]int{0: 0, 40: 1, 60: 0} {
		if got := history.Build(&p.Sources, history.Query{From: at(from)}).OtherNotes; len(got) != want {
			t.Errorf("from minute %d: %d notes without a run, want %d", from, len(got), want)
		}
	}
}
