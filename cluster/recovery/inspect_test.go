package recovery_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"tocsin/cluster/datadir"
	"tocsin/cluster/recovery"
)

// A directory without a node is refused, and stays empty.
func TestEmptyDirectoryIsRefused(t *testing.T) {
	dir := t.TempDir()
	f := recovery.DataDir{Path: dir}
	for _, do := range []func() error{
		func() error { _, err := f.Inspect(); return err },
		func() error { _, err := f.MakeOnlyVoter(); return err },
		func() error { _, err := f.Rejoin(); return err },
	} {
		if err := do(); !errors.Is(err, datadir.ErrNoNode) || !strings.Contains(err.Error(), "node.json") {
			t.Errorf("got error %v, want ErrNoNode that mentions node.json", err)
		}
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("the directory contains %v, want it to stay empty", left)
	}
}
