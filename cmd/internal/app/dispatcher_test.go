package app

import (
	"context"
	"fmt"
	"testing"

	"tocsin/cluster/consensus"
)

// Only errors that no retry can fix are permanent.
func TestIsPermanent(t *testing.T) {
	noSuchClaim := fmt.Errorf("settle k: %w", fmt.Errorf("%w: not found: no such claim", consensus.ErrRejected))
	tooLarge := fmt.Errorf("%w: 2 MiB", consensus.ErrTooLarge)
	for err, want := range map[error]bool{
		noSuchClaim:                           true,
		tooLarge:                              true,
		&consensus.NoQuorumError{}:            false,
		consensus.ErrOutcomeUnknown:           false,
		consensus.ErrBusy:                     false,
		context.DeadlineExceeded:              false,
		fmt.Errorf("%w", consensus.ErrClosed): false,
	} {
		if got := isPermanent(err); got != want {
			t.Errorf("isPermanent(%v) = %v, want %v", err, got, want)
		}
	}
}
