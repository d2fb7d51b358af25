package snapshot

import (
	"errors"
	"strings"
	"testing"

	"tocsin/fsm/backup"
	"tocsin/store"
)

// TestNextStepIsAlwaysTheSame: a backup that was cut off by a full disk is not
// called damaged now and then.
func TestNextStepIsAlwaysTheSame(t *testing.T) {
	for range 100 { // by chance two reasons come in the right order now and then
		err := badBackup(errors.Join(backup.ErrDamaged, store.ErrDiskFull))
		if !strings.HasSuffix(err.Error(), "make room below --storage.path; nothing was changed") {
			t.Fatal(err)
		}
	}
}
