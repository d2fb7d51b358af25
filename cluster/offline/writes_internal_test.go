package offline

import (
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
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

// Only that detail has the times that a silence had before it was expired.
func TestChangesKeepTheDetailOfASilence(t *testing.T) {
	expiry := write{cmd: command.As(command.PutSilence{}, "silence.expire", "s1", "to undo")}
	if got := changesOf(map[string]write{"s1": expiry}, new(model.OfflineChanges)).Details["s1"]; got != "to undo" {
		t.Errorf("detail = %q, want that of the write", got)
	}
}
