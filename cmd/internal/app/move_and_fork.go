package app

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/cluster/lifecycle"
	"tocsin/cluster/recovery"
	"tocsin/fsm/model"
)

// A move to another cluster and a fork both replace the data files, which requires a stopped node. The
// node therefore requests a restart. A move is already committed by then. A fork is carried out after
// the node has closed its files, so a node that crashes first decides again.

// forkTimeout limits the time for copying the state while the node closes.
const forkTimeout = 10 * time.Minute

// recoveryActor is the author of an automatic fork in the audit log.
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

// replaceFiles completes a move or a fork, and registers the closer that carries out the next fork. It
// must run before the data files are opened.
func (n *Node) replaceFiles() error {
	s := &n.opts.Settings
	keptIn, err := datadir.FinishReplace(s.DataDir)
	if err != nil {
		return explainOpenError(s.DataDir, err)
	}
	if keptIn != "" {
		n.opts.Logger.Info("Moved the files of the previous cluster aside", "kept_in", keptIn)
	}
	dir := recovery.DataDir{Path: s.DataDir, Now: n.opts.Now, Actor: model.Actor{Name: recoveryActor}}
	// A StatefulSet that is scaled down to one replica starts it without a cluster port.
	if s.Raft.AutoRecover && !s.IsClustered() && n.opts.temp == nil && dir.HasOtherMembers() {
		n.fork(dir, model.ForkAlone, "--cluster.listen-address is empty")
		_, err = datadir.FinishReplace(s.DataDir) // the fork may have failed halfway
	}
	n.closers.push("automatic recovery", forkTimeout, func(context.Context) error {
		step := n.forkStep.Load()
		if step == nil {
			return nil
		}
		if state, err := dir.Inspect(); err == nil && state.LastIndex > step.LastIndex {
			n.opts.Logger.Warn("Canceled the automatic recovery, because the node found a leader while it was stopping")
			return nil
		}
		n.fork(dir, model.ForkAutoRecovered, step.Reason)
		return nil
	})
	return err
}

// fork makes the stopped node the only member of a new cluster. It only logs a failure, because the
// node can still notify without a quorum.
func (n *Node) fork(dir recovery.DataDir, reason model.ForkReason, explanation string) {
	result, err := dir.Fork(reason)
	if err != nil {
		n.opts.recoveryBackoff.recordFailure()
		n.opts.Logger.Error("Failed to continue as a new cluster; this node has no quorum", "reason", explanation, "err", err)
		return
	}
	n.opts.Logger.Warn("Continuing as a new cluster; writes that only other nodes had stored may have been lost",
		"reason", explanation, "cluster", result.Cluster, "previous_cluster", result.Previous, "kept_in", result.KeptIn)
}

// checkRestart implements cluster.Options.CheckRestart.
func (n *Node) checkRestart(ctx context.Context, action lifecycle.Action) error {
	select {
	case <-n.opened:
	case <-ctx.Done():
		return errors.New("it is still starting")
	}
	switch {
	case n.opts.temp != nil:
		return errors.New("its data directory is unwritable")
	case action == lifecycle.Move && n.inherited.Load() != nil && !n.joinState.IsPending():
		return errors.New("it is still importing Alertmanager's data")
	case !n.opts.recoveryBackoff.isOver():
		return fmt.Errorf("it failed to rewrite its data directory within the last %v", recoveryRetryDelay)
	default:
		return nil
	}
}

// restartFor implements cluster.Options.Restart.
func (n *Node) restartFor(step lifecycle.Step) {
	if step.Action == lifecycle.Fork && n.forkStep.CompareAndSwap(nil, &step) {
		n.opts.Logger.Warn("Restarting for an automatic recovery", "reason", step.Reason)
	}
	n.requestRestart()
}
