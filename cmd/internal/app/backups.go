package app

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"tocsin/cluster/snapshot"
	"tocsin/cmd/internal/install"
	"tocsin/cmd/internal/nodefiles"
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

// neededFiles lists the files that this node needs besides a backup.
func (n *Node) neededFiles() []string {
	s := &n.opts.Settings
	web, cluster := s.Web.Server.ConfigFile, s.Cluster.TLSConfigFile
	return nodefiles.List(s.configFiles(), n.rollout.Running(), slices.Concat([]string{web, cluster, s.Cluster.JoinTokenFile},
		nodefiles.NamedIn(web), nodefiles.NamedIn(cluster), nodefiles.UnitFiles("/etc/systemd/system", filepath.Base(os.Args[0])))...)
}

// lostFiles lists the files that this node had when it was archived, and lacks now.
func (n *Node) lostFiles() []string {
	return new(install.Machine).LostFiles(filepath.Dir(n.opts.Settings.ConfigFile), n.machine.View().Config())
}
