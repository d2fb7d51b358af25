package recovery

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tocsin/cluster/datadir"
)

var testFiles = []string{datadir.IdentityFile, datadir.StateFile, filepath.Join(datadir.RaftDir, "raft.db")}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newAutomaticDir returns a directory whose files contain "old", with a clock that always advances.
func newAutomaticDir(t *testing.T) DataDir {
	now := time.Now()
	d := DataDir{Path: t.TempDir(), Automatic: true, Now: func() time.Time { now = now.Add(time.Second); return now }}
	must(t, os.Mkdir(filepath.Join(d.Path, datadir.RaftDir), 0o700))
	must(t, writeFiles(d, "old"))
	return d
}

func writeFiles(d DataDir, content string) (err error) {
	for _, name := range testFiles {
		err = errors.Join(err, os.WriteFile(filepath.Join(d.Path, name), []byte(content), 0o600))
	}
	return err
}

func wantFiles(t *testing.T, d DataDir, content string, backups int) {
	t.Helper()
	for _, name := range testFiles {
		if b, err := os.ReadFile(filepath.Join(d.Path, name)); string(b) != content {
			t.Errorf("%s contains %q (%v), want %q", name, b, err, content)
		}
	}
	if entries, _ := os.ReadDir(d.Path); len(entries) != len(testFiles)+backups {
		t.Errorf("the directory contains %v, want the node's files and %d backups", entries, backups)
	}
}

// A crash during an automatic recovery leaves the node as it was (I26), even if the rollback is
// interrupted too.
func TestInterruptedRecoveryIsRolledBack(t *testing.T) {
	for restored := range len(rewrittenFiles) + 1 {
		d := newAutomaticDir(t)
		backup, err := d.backUp()
		must(t, errors.Join(err, writeFiles(d, "new")))
		for _, name := range rewrittenFiles[:restored] {
			must(t, errors.Join(os.RemoveAll(filepath.Join(d.Path, name)), os.Rename(filepath.Join(backup, name), filepath.Join(d.Path, name))))
		}
		if undone, err := (DataDir{Path: d.Path}).RollBack(); !undone || err != nil {
			t.Errorf("RollBack() = %v, %v; want true", undone, err)
		}
		wantFiles(t, d, "old", 0)
	}
}

func TestAutomaticRecoveryIsAtomicAndKeepsFewBackups(t *testing.T) {
	d := newAutomaticDir(t)
	rewrite := func(failure error) error {
		_, err := d.rewrite(func() (Result, error) {
			_, err := d.backUp()
			return Result{}, errors.Join(err, writeFiles(d, "new"), failure)
		})
		return err
	}
	if err := rewrite(os.ErrInvalid); !errors.Is(err, os.ErrInvalid) {
		t.Errorf("got error %v, want the failure of the change", err)
	}
	wantFiles(t, d, "old", 0)
	for range maxAutomaticBackups + 2 {
		must(t, rewrite(nil))
	}
	wantFiles(t, d, "new", maxAutomaticBackups)
}
