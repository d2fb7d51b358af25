package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tocsin/cluster/datadir"
	"tocsin/cluster/recovery"
)

// TestRecover checks that `tocsin raft recover` shows the node's state, requires the cluster ID,
// and is idempotent.
func TestRecover(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if got := run("", "raft", "recover", "--storage.path", dir); got.code != 1 || !strings.Contains(got.err, "is not a node's data directory; set --storage.path") {
		t.Errorf("got %+v, want a hint to set --storage.path", got)
	}
	var restored recovery.Result
	got := run("", "snapshot", "restore", filepath.Join(writeFiles(t, "b", string(newBackup(t))), "b"), "--storage.path", dir, "-o", "json")
	if err := json.Unmarshal([]byte(got.out), &restored); err != nil || restored.Previous != "c1" || restored.Cluster == "c1" {
		t.Fatalf("got %+v (%v), want a new cluster that began from c1", got, err)
	}
	id := string(restored.Cluster)
	if got := run("", "raft", "recover", "--storage.path", dir); got.code != 0 || !strings.Contains(got.out, "nothing to recover") || !strings.Contains(got.out, id) {
		t.Errorf("got %+v, want nothing to recover in cluster %s", got, id)
	}
	lead := func(in string) result { return run(in, "raft", "recover", "--lead", "--storage.path", dir) }
	if got := lead(""); got.code != 0 || !strings.Contains(got.out, "already: nothing to do") {
		t.Errorf("got %+v, want nothing to do", got)
	}

	if err := os.RemoveAll(filepath.Join(dir, datadir.RaftDir)); err != nil {
		t.Fatal(err)
	}
	for in, want := range map[string]string{"": "confirmation required", "c2\n": "the cluster is " + id + `, not "c2"`} {
		if got := lead(in); got.code != 1 || !strings.Contains(got.err, want) {
			t.Errorf("typed %q: got %+v, want a failed confirmation", in, got)
		}
	}
	if got := lead(id + "\n"); got.code != 0 || !strings.Contains(got.out, "kept in "+filepath.Join(dir, "before-recovery-")) || !strings.Contains(got.out, "start all nodes") {
		t.Errorf("got %+v, want success, the location of the old data and the next step", got)
	}
	if got := lead(""); got.code != 0 || !strings.Contains(got.out, "nothing to do") || strings.Contains(got.out, id) {
		t.Errorf("got %+v, want nothing to do in a new cluster", got)
	}
}
