package consensus

import (
	"context"
	"time"

	"tocsin/dispatcher/loop"
)

// PollInterval is the longest Pause while there is a quorum.
const PollInterval = 400 * time.Millisecond

// Pause waits between two rounds of a loop that polls the state of the cluster: until the next tick
// of PollInterval if there is a quorum, and otherwise for d. It reports false as soon as ctx is done.
func (r *Raft) Pause(ctx context.Context, d time.Duration) bool {
	if r.HasQuorum() {
		return loop.Tick(ctx, PollInterval)
	}
	return loop.Sleep(ctx, d)
}
