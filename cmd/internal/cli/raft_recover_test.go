package cli_test

import (
	"bytes"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"tocsin/cluster/recovery"
	"tocsin/fsm/backup"
)

// TestRecover checks that `tocsin raft recover` shows the node's state, requires the cluster ID,
// and is idempotent.
func TestRecover(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if got := run("", "raft", "recover", "--storage.path", dir); got.code != 1 || !strings.Contains(got.err, "is not a node's data directory; set --storage.path") {
		t.Errorf("got %+v, want a hint to set --storage.path", got)
	}
	_, err := backup.Read(bytes.NewReader(newBackup(t)), backup.Key{}, func(_ backup.Manifest, in io.Reader) error {
		_, err := recovery.DataDir{Path: dir}.Bootstrap(in)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := run("", "raft", "recover", "--storage.path", dir); got.code != 0 || !strings.Contains(got.out, "nothing to recover") || !strings.Contains(got.out, "c1") {
		t.Errorf("got %+v, want nothing to recover in cluster c1", got)
	}
	if got := run("", "raft", "recover", "--lead", "--storage.path", dir); got.code != 0 || !strings.Contains(got.out, "already: nothing to do") {
		t.Errorf("got %+v, want nothing to do", got)
	}
	for in, want := range map[string]string{"": "confirmation required", "c2\n": `the cluster is c1, not "c2"`} {
		if got := run(in, "raft", "recover", "--rejoin", "--storage.path", dir); got.code != 1 || !strings.Contains(got.err, want) {
			t.Errorf("typed %q: got %+v, want a failed confirmation", in, got)
		}
	}
	if got := run("c1\n", "raft", "recover", "--rejoin", "--storage.path", dir); got.code != 0 || !strings.Contains(got.out, "kept in") {
		t.Errorf("got %+v, want success and the location of the old data", got)
	}
	if got := run("", "raft", "recover", "--rejoin", "--storage.path", dir); got.code != 0 || !strings.Contains(got.out, "nothing to do") {
		t.Errorf("got %+v, want nothing to do", got)
	}
}
