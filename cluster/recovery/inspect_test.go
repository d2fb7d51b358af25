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
	dataDir := recovery.DataDir{Path: dir}
	for _, operation := range []func() error{
		func() error { _, err := dataDir.Inspect(); return err },
		func() error { _, err := dataDir.MakeOnlyVoter(); return err },
		func() error { _, err := dataDir.Rejoin(); return err },
	} {
		if err := operation(); !errors.Is(err, datadir.ErrNoNode) || !strings.Contains(err.Error(), "node.json") {
			t.Errorf("got error %v, want ErrNoNode that mentions node.json", err)
		}
	}
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		t.Errorf("the directory contains %v, want it to stay empty", entries)
	}
}
