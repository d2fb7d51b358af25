package consensus

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"tocsin/dispatcher/loop"
)

const (
	// minLogLimit is the size in bytes that the log may always reach, even if the state is smaller.
	minLogLimit = 8 << 20
	// compactRetryDelay can be long because a failed compaction only costs space.
	compactRetryDelay = time.Minute
)

// compactor triggers snapshots, which truncate the log. Raft itself considers only the number of
// entries, so the compactor sets a limit in bytes: the size of the state, but at least minLogLimit.
// A snapshot is due when the entries since the last snapshot exceed that limit, or when the last
// snapshot itself does.
type compactor struct {
	e     *engine
	files *snapshotStore
	opts  *Options
	// synced is signaled after each sync of the state file.
	synced chan struct{}
}

// run compacts until ctx is canceled. It also replaces an unreadable snapshot, because Raft would
// keep trying to send that snapshot to followers.
func (c *compactor) run(ctx context.Context) {
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-c.synced:
			err = c.compact(ctx)
		case <-c.files.unreadable:
			if err = c.snapshot(ctx); err == nil {
				c.opts.Logger.Error("Replaced a damaged snapshot")
			}
		}
		if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) && ctx.Err() == nil {
			c.opts.Logger.Warn("Failed to compact the Raft log", "err", err, "retry_in", compactRetryDelay)
			loop.Sleep(ctx, compactRetryDelay)
		}
	}
}

// compact takes a snapshot if one is due.
func (c *compactor) compact(ctx context.Context) error {
	stateSize, err := c.opts.Machine.Size()
	if err != nil {
		return err
	}
	limit := max(stateSize, minLogLimit)
	if c.e.disk.written.Load() <= cmp.Or(c.opts.LogLimit, limit) && c.files.size.Load() <= limit {
		return nil
	}
	return c.snapshot(ctx)
}

func (c *compactor) snapshot(ctx context.Context) error {
	if err := c.e.await(ctx, func() raft.Future { return c.e.raft.Snapshot() }); err != nil {
		return err
	}
	_, err := c.files.newest() // updates files.size
	return err
}
