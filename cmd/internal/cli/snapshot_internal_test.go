package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	"tocsin/cluster/recovery"
	"tocsin/fsm/backup"
)

// For an error with several causes, the hint is for the one that can explain the others.
func TestBackupHintPriority(t *testing.T) {
	for range 100 { // a random order would sometimes pass
		err := withBackupHint("x", errors.Join(backup.ErrDamaged, backup.ErrNotArchive, backup.ErrWrongKey))
		if !strings.HasSuffix(err.Error(), "pass the passphrase or key that it was encrypted with") {
			t.Fatal(err)
		}
	}
}

// An interrupted probe must not count a member as stopped.
func TestInterruptedProbeFails(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	members := []recovery.Member{{ID: "n2", API: "127.0.0.1:1", Raft: "127.0.0.1:1"}}
	if unreachable, err := (&remote{}).checkMembersStopped(ctx, &recovery.NodeState{Members: members}, false, ""); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, %v", unreachable, err)
	}
}
