package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// The node crashes after each of the renames that undo its join. Its old cluster had no credentials.
func TestAbandonedJoinSurvivesACrash(t *testing.T) {
	oldFiles := []string{StateFile, LocalFile, RaftDir, IdentityFile}
	for moved := range len(oldFiles) + 1 {
		dir := t.TempDir()
		err := errors.Join(os.Mkdir(filepath.Join(dir, "kept"), 0o700), Join{Phase: JoinAbandoned, Node: "new", KeptIn: "kept"}.Save(dir))
		for i, name := range oldFiles {
			if i >= moved {
				name = filepath.Join("kept", name)
			}
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte("old"), 0o600))
		}
		if moved == 0 {
			for _, name := range clusterFiles {
				err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte("new"), 0o600))
			}
		}
		j, resumeErr := ResumeJoin(dir)
		if err := errors.Join(err, resumeErr); err != nil || j.IsPending() {
			t.Fatalf("after %d renames: got %+v, %v; want no join", moved, j, err)
		}
		for _, name := range oldFiles {
			if b, err := os.ReadFile(filepath.Join(dir, name)); string(b) != "old" {
				t.Errorf("after %d renames: %s contains %q (%v), want the old file", moved, name, b, err)
			}
		}
		if entries, _ := os.ReadDir(dir); len(entries) != len(oldFiles) {
			t.Errorf("after %d renames: the directory contains %v, want only the old files", moved, entries)
		}
	}
}
