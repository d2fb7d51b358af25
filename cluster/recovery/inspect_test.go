package recovery_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"tocsin/cluster/recovery"
	"tocsin/fsm/model"
)

// A directory without a node is refused, and stays empty.
func TestEmptyDirectoryIsRefused(t *testing.T) {
	dir := t.TempDir()
	dataDir := recovery.DataDir{Path: dir}
	for _, operation := range []func() error{
		func() error { _, err := dataDir.Inspect(); return err },
		func() error { _, err := dataDir.Fork(model.ForkRecovered); return err },
		func() error { _, err := dataDir.FinalState(); return err },
	} {
		if err := operation(); !errors.Is(err, recovery.ErrNoNode) || !strings.Contains(err.Error(), "state.db") {
			t.Errorf("got error %v, want ErrNoNode that mentions state.db", err)
		}
	}
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		t.Errorf("the directory contains %v, want it to stay empty", entries)
	}
}

func TestInspect(t *testing.T) {
	d := newMemberDir(t)
	s, err := d.Inspect()
	must(t, err)
	if s.Cluster != "old" || s.Node != "n1" || s.Name != "am-1" || s.Applied != 2 || s.LastIndex != 3 || s.LastTerm != lastTerm || len(s.Members) != 2 || s.Alone {
		t.Errorf("Inspect() = %+v, want node n1 of two, whose log is ahead of its state", s)
	}
	if !d.HasOtherMembers() {
		t.Error("HasOtherMembers() = false, want true")
	}
}
