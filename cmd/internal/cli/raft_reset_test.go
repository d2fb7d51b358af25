package cli_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tocsin/store"
)

func TestRaftReset(t *testing.T) {
	dir := writeFiles(t, "alerts.wal", "", "node.json", "", "local.db", "", "raft/raft.db", "", "backups/a.snapshot", "", "lost+found/a", "")
	expect := func(code int, want string, files []string, flags ...string) {
		t.Helper()
		got := run("", append([]string{"raft", "reset", "--storage.path", dir}, flags...)...)
		left, _ := filepath.Glob(dir + "/*")
		kept, _ := filepath.Glob(dir + "/old-data-*/*")
		if got.code != code || !strings.Contains(got.out+got.err, want) || !slices.EqualFunc(append(left, kept...), files, strings.Contains) {
			t.Errorf("got %+v and the files %q, %q; want %q and %q", got, left, kept, want, files)
		}
	}
	state, err := store.OpenState(dir+"/state.db", store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	before := []string{"alerts.wal", "backups", "local.db", "lost+found", "node.json", "raft", "state.db"}
	expect(1, "the node is running", before)
	if err := state.Close(); err != nil {
		t.Fatal(err)
	}
	expect(0, "would move", before, "--dry-run")
	after := []string{"backups", "lost+found", "old-data-", "alerts.wal", "local.db", "node.json", "raft", "state.db"}
	expect(0, "kept in "+dir+"/old-data-", after)
	expect(0, "nothing to do", after)
}
