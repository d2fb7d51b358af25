package cli

import (
	"context"
	"errors"
	"testing"

	"tocsin/cluster/recovery"
)

// An interrupted probe must not count a member as stopped.
func TestInterruptedProbeFails(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	members := []recovery.Member{{ID: "n2", API: "127.0.0.1:1", Raft: "127.0.0.1:1"}}
	if unreachable, err := (&remote{}).checkMembersStopped(ctx, &recovery.NodeState{Members: members}, false, ""); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, %v; want context.Canceled", unreachable, err)
	}
}
