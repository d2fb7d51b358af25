package app

import (
	"context"
	"fmt"
	"testing"

	"tocsin/cluster/consensus"
)

// Only errors that no retry can fix are permanent.
func TestIsPermanent(t *testing.T) {
	for err, want := range map[error]bool{
		fmt.Errorf("settle k: %w", fmt.Errorf("%w: not found: no such claim", consensus.ErrRejected)): true,
		fmt.Errorf("%w: 2 MiB", consensus.ErrTooLarge):                                                true,
		&consensus.NoQuorumError{}:            false,
		consensus.ErrOutcomeUnknown:           false,
		consensus.ErrBusy:                     false,
		context.DeadlineExceeded:              false,
		fmt.Errorf("%w", consensus.ErrClosed): false,
	} {
		if got := isPermanent(err); got != want {
			t.Errorf("%v: %v", err, got)
		}
	}
}
