package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	"tocsin/cluster/recovery"
	"tocsin/fsm/backup"
)

// TestNextStepIsAlwaysTheSame: of an error with two reasons that one is explained
// that may be why the file looks as the other says.
func TestNextStepIsAlwaysTheSame(t *testing.T) {
	for range 100 { // by chance two reasons come in the right order now and then
		err := withBackupHint("x", errors.Join(backup.ErrDamaged, backup.ErrNotArchive, backup.ErrWrongKey))
		if !strings.HasSuffix(err.Error(), "give the passphrase or key that it was encrypted with") {
			t.Fatal(err)
		}
	}
}

// TestBrokenOffIsNotDead: who stops the command while it asks the members has not
// said that they are dead.
func TestBrokenOffIsNotDead(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	members := []recovery.Member{{ID: "n2", API: "127.0.0.1:1", Raft: "127.0.0.1:1"}}
	if unreachable, err := (&remote{}).checkMembersStopped(ctx, &recovery.NodeState{Members: members}, false, ""); !errors.Is(err, context.Canceled) {
		t.Errorf("silent are %v, %v", unreachable, err)
	}
}
