package cli

import (
	"errors"
	"strings"
	"testing"

	"tocsin/fsm/backup"
)

// For an error with several causes, the hint is for the one that can explain the others.
func TestBackupHintPriority(t *testing.T) {
	for range 100 { // a random order would sometimes pass
		err := withBackupHint("x", errors.Join(backup.ErrDamaged, backup.ErrNotArchive, backup.ErrWrongKey))
		if !strings.HasSuffix(err.Error(), "pass the passphrase or key that it was encrypted with") {
			t.Fatalf("got %+v, want the hint for ErrWrongKey", err)
		}
	}
}
