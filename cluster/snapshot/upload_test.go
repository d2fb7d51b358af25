package snapshot

import (
	"errors"
	"strings"
	"testing"

	"tocsin/fsm/backup"
	"tocsin/store"
)

// A backup that was truncated by a full disk is never reported as corrupt.
func TestFullDiskIsNotReportedAsCorruption(t *testing.T) {
	for range 100 { // repeated, because a random order of causes would sometimes pass
		err := explainBackupError(errors.Join(backup.ErrDamaged, store.ErrDiskFull))
		if !strings.HasSuffix(err.Error(), "free up disk space under --storage.path; nothing was changed") {
			t.Fatalf("explainBackupError() = %q, want advice to free up disk space", err)
		}
	}
}
