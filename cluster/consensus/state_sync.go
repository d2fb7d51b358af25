package consensus

import (
	"context"
	"time"

	"tocsin/dispatcher/loop"
)

// stateSyncDelay lets several applied entries share one sync of the state file. The delay is safe
// because the entries are already durable in the log.
const stateSyncDelay = time.Second

// syncState syncs the state file after entries are applied, until ctx is canceled.
func (e *engine) syncState(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.state.applied:
		}
		if loop.Sleep(ctx, stateSyncDelay) && e.syncStateOnce() == nil {
			e.state.machine.Shrink()
			wake(e.compactor.synced)
		}
	}
}

func (e *engine) syncStateOnce() error {
	return e.disk.write("sync the state file", e.state.machine.Sync)
}
