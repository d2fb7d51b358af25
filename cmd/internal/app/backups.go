package app

import (
	"context"

	"tocsin/cluster/snapshot"
)

// startBackups starts the service that saves and restores backups.
func (n *Node) startBackups() error {
	n.backups = snapshot.New(snapshot.Options{
		DataDir:    n.opts.Settings.DataDir,
		Version:    Version(),
		Machine:    n.machine,
		Proposer:   n.proposer,
		Log:        n.cluster.Raft,
		Node:       n.cluster,
		Configs:    n.rollout,
		Logger:     n.opts.Logger,
		Registerer: n.opts.Registerer,
	})
	n.startTask("backups", closeTimeout, func(ctx context.Context) error {
		n.backups.Run(ctx)
		return nil
	})
	return nil
}
