package offline

import (
	"testing"

	"tocsin/fsm/command"
)

// An import relies on this size to leave room for others.
func TestChangesReportTheSizeOfWrites(t *testing.T) {
	w, err := newWrites(Options{})
	if err != nil {
		t.Fatal(err)
	}
	for i, target := range []string{"a", "b", "a"} {
		if err := w.store(write{cmd: command.Signed{Target: target}, madeAt: w.nextTime(target, 1), raw: make([]byte, 10+i)}); err != nil {
			t.Fatal(err)
		}
	}
	if got := w.Changes().Bytes; got != 11+12 {
		t.Errorf("Bytes = %d, want 23", got)
	}
}
