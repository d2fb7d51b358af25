package datadir_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"tocsin/cluster/datadir"
)

// Moving the directory to a larger disk changes the times of its files, but not their content.
func TestTempCopyOverwritesOnlyWhatItCopied(t *testing.T) {
	for _, tt := range []struct {
		original, want string
		wantErr        error
	}{
		{"copied", "silence", nil},
		{"", "silence", nil},
		{"other", "other", datadir.ErrChanged},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, datadir.LocalFile)
		if err := os.WriteFile(path, []byte("copied"), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := datadir.NewTempCopy(dir, syscall.ENOSPC, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(
			os.WriteFile(filepath.Join(c.Dir, datadir.LocalFile), []byte("silence"), 0o600),
			os.WriteFile(path, []byte(tt.original), 0o600),
			os.Chtimes(path, time.Time{}, time.Now().Add(time.Hour)),
		); err != nil {
			t.Fatal(err)
		}
		probeErr, saveErr := c.Probe(datadir.LocalFile), c.Save()
		if got, _ := os.ReadFile(path); string(got) != tt.want || !errors.Is(probeErr, tt.wantErr) || !errors.Is(saveErr, tt.wantErr) {
			t.Errorf("original %q: Probe() = %v, Save() = %v and content %q, want %v and %q", tt.original, probeErr, saveErr, got, tt.wantErr, tt.want)
		}
	}
}
