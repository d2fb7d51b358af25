package app

import (
	"context"
	"time"

	"tocsin/cluster/recovery"
	"tocsin/fsm/model"
)

// continueAloneTimeout limits the time for copying the state while the node closes.
const continueAloneTimeout = 10 * time.Minute

// continueAlone takes a member out of its cluster if it was started without a cluster port, as
// happens when a StatefulSet is scaled down to one replica (I25). It replaces the data files, so it
// must run before they are opened.
func (n *Node) continueAlone() error {
	s := &n.opts.Settings
	dir := recovery.DataDir{Path: s.DataDir, Now: n.opts.Now, Actor: model.Actor{Name: recoveryActor}}
	if err := n.finishContinueAlone(dir); err != nil {
		return err
	}
	if !s.Raft.AutoRecover || n.opts.temp != nil {
		return nil
	}
	if n.mustContinueAlone() {
		n.prepareContinueAlone(dir, "--cluster.listen-address is empty")
		return n.finishContinueAlone(dir)
	}
	n.closers.push("continuing alone", continueAloneTimeout, func(context.Context) error {
		if n.stranded.Load() && !n.prepareContinueAlone(dir, "the cluster has no quorum, and a peer has continued without it") {
			n.opts.recoveryBackoff.recordFailure()
		}
		return nil
	})
	return nil
}

// mustContinueAlone reports whether the node's flags tell it to be the only member of a cluster.
func (n *Node) mustContinueAlone() bool {
	s := &n.opts.Settings
	return s.Raft.AutoRecover && n.opts.temp == nil && !s.IsClustered() && s.Raft.ListenAddress == ""
}

// prepareContinueAlone reports whether it has prepared a new cluster. It only logs a failure, because
// the node can still notify without a quorum.
func (n *Node) prepareContinueAlone(dir recovery.DataDir, reason string) bool {
	result, err := dir.ContinueAlone()
	switch {
	case err != nil:
		n.opts.Logger.Error("Failed to continue alone; this node has no quorum", "err", err, "next", "fix the cause and restart the node")
	case result.Cluster != "":
		n.opts.Logger.Warn("Continuing alone as a new cluster; recent writes may have been lost",
			"reason", reason, "cluster", result.Cluster, "previous_cluster", result.Previous, "left_behind", result.LeftBehind)
	}
	return result.Cluster != ""
}

func (n *Node) finishContinueAlone(dir recovery.DataDir) error {
	backupDir, err := dir.FinishContinueAlone()
	if backupDir != "" {
		n.opts.Logger.Info("Moved the files of the previous cluster aside", "kept_in", backupDir)
	}
	return err
}

// startStrandedCheck restarts a stranded member as a single-node cluster, which then joins its peers.
func (n *Node) startStrandedCheck() {
	s := &n.opts.Settings
	if !s.Raft.AutoRecover || n.opts.temp != nil || len(s.Cluster.Peers) < 2 {
		return
	}
	n.startTask("stranded check", closeTimeout, func(ctx context.Context) error {
		for n.cluster.Members.AwaitStranded(ctx, len(s.Cluster.Peers)) {
			if n.opts.recoveryBackoff.isOver() {
				n.stranded.Store(true)
				n.requestRestart()
				break
			}
		}
		return nil
	})
}
