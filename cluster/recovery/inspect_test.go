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
			t.Errorf("got %v", err)
		}
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("created %v", left)
	}
}
