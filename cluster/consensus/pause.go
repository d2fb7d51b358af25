package consensus

import (
	"context"
	"time"

	"tocsin/cluster/clock"
)

// PollInterval is the longest Pause while there is a quorum. Waking the process costs more CPU time
// than a poll does, so all loops wake at the same moments.
const PollInterval = 400 * time.Millisecond

// Pause waits between two rounds of a loop that polls the state of the cluster: until the next tick
// of PollInterval if there is a quorum, and otherwise for d. It reports false as soon as ctx is done.
func (r *Raft) Pause(ctx context.Context, d time.Duration) bool {
	if r.HasQuorum() {
		return clock.Tick(ctx, PollInterval)
	}
	return clock.Sleep(ctx, d)
}
