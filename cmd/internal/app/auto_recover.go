package app

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"tocsin/cluster/autorecover"
	"tocsin/cluster/recovery"
	"tocsin/fsm/model"
)

// An automatic recovery rewrites the data directory, which requires a stopped node. The node
// therefore requests a restart, and carries out the recovery after it has closed its files. The
// decision is never saved, so a node that crashes first decides again.

// recoveryTimeout limits the time for backing up and rewriting the data directory.
const recoveryTimeout = 10 * time.Minute

// recoveryActor is the author of an automatic recovery in the audit log.
const recoveryActor = "auto-recover"

// recoveryRetryDelay is the time between a failure to rewrite the data directory and the next attempt.
const recoveryRetryDelay = 10 * time.Minute

// recoveryBackoff prevents a restart loop when a node cannot rewrite its data directory, for example
// because the disk is full. A node without a quorum holds back notifications for a while after each
// start, so in such a loop it might never send. It is safe for concurrent use.
type recoveryBackoff struct{ failedAt atomic.Pointer[time.Time] }

func (b *recoveryBackoff) recordFailure() { b.failedAt.Store(new(time.Now())) }

func (b *recoveryBackoff) isOver() bool {
	failedAt := b.failedAt.Load()
	return failedAt == nil || time.Since(*failedAt) >= recoveryRetryDelay
}

// prepareRecovery undoes an interrupted recovery, and registers the closer that carries out the
// next one. It must run before the data files are opened.
func (n *Node) prepareRecovery() error {
	dir := recovery.DataDir{Path: n.opts.Settings.DataDir, Now: n.opts.Now, Logger: n.opts.Logger, Actor: model.Actor{Name: recoveryActor}, Automatic: true}
	undone, err := dir.RollBack()
	if err != nil {
		return err
	}
	if undone {
		n.opts.Logger.Warn("Undid an interrupted automatic recovery")
	}
	if !n.opts.Settings.Raft.AutoRecover {
		return nil
	}
	n.closers.push("automatic recovery", recoveryTimeout, func(context.Context) error {
		step := n.recoveryStep.Load()
		if step == nil {
			return nil
		}
		switch err := n.applyRecovery(dir, *step); {
		case errors.Is(err, errLeaderFound):
			n.opts.Logger.Warn("Canceled the automatic recovery", "reason", err)
		case err != nil:
			n.opts.recoveryBackoff.recordFailure()
			n.opts.Logger.Error("Failed to recover automatically; the data directory is unchanged", "err", err, "retry_in", recoveryRetryDelay)
		}
		return nil
	})
	return nil
}

// startAutoRecovery restarts the node when it must recover or rejoin its cluster.
func (n *Node) startAutoRecovery() error {
	if !n.opts.Settings.Raft.AutoRecover || n.opts.temp != nil {
		return nil
	}
	n.startTask("recovery check", closeTimeout, func(ctx context.Context) error {
		step := n.cluster.Members.AwaitRecovery(ctx)
		for step.Action != autorecover.Wait && !n.opts.recoveryBackoff.isOver() {
			step = n.cluster.Members.AwaitRecovery(ctx) // keep polling, because the other nodes need this node's report
		}
		if step.Action != autorecover.Wait {
			n.opts.Logger.Warn("Restarting for an automatic recovery", "reason", step.Reason)
			n.recoveryStep.Store(&step)
			n.requestRestart()
		}
		return nil
	})
	return nil
}

var errLeaderFound = errors.New("the node found a leader while it was stopping")

func (n *Node) applyRecovery(dir recovery.DataDir, step autorecover.Step) error {
	if step.Action == autorecover.Rejoin {
		result, err := dir.Rejoin()
		if err == nil {
			n.opts.Logger.Warn("Rejoining the cluster under a new ID", "new", result.NewID, "backup", result.Backup)
		}
		return err
	}
	state, err := dir.Inspect()
	if err != nil {
		return err
	}
	if state.LastIndex > step.LastIndex {
		return errLeaderFound
	}
	result, err := dir.MakeOnlyVoter()
	if err == nil {
		n.opts.Logger.Warn("Recovered the cluster automatically; writes that only the lost nodes had stored may have been lost",
			"incarnation", result.Incarnation, "last_index", result.LastIndex, "backup", result.Backup)
	}
	return err
}
