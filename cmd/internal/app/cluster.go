package app

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/auditlog"
	"tocsin/cluster/datadir"
	"tocsin/cluster/proposer"
	"tocsin/httpapi/access"
	"tocsin/store"
)

// leaveTimeout limits transferring leadership, leaving gossip and closing the log.
const leaveTimeout = 25 * time.Second

// startCluster starts the cluster layer, and creates the services that write to it.
func (n *Node) startCluster() error {
	n.opts.detectAdvertiseAddress()
	opts := n.clusterOptions()
	var err error
	if opts.Security, err = n.clusterSecurity(); err != nil {
		return err
	}
	if n.opts.temp != nil {
		opts.Disk = n.opts.temp
	}
	node, err := cluster.Open(opts)
	if _, isPathError := errors.AsType[*fs.PathError](err); (isPathError || errors.Is(err, store.ErrDiskFull)) && datadir.IsUnwritable(err) {
		return unwritableError{err}
	}
	if err != nil {
		return n.opts.explainClusterError(err)
	}
	n.cluster = node
	n.closers.push("cluster files", closeTimeout, func(context.Context) error { return node.Close() })
	n.startTask("cluster", leaveTimeout, node.Run)
	// The following steps depend on the corrected clock.
	<-node.Peers.ClockSettled()
	n.audit = auditlog.New(n.machine, node.Raft, n.opts.Logger)
	n.proposer = proposer.New(proposer.Options{
		Node: node.ID(), Raft: node.Raft, Offline: node.Offline.Writes, Joining: n.joinState.IsPending,
		Revocable: access.Revocable, Reauthorize: access.Reauthorize, Now: node.Now,
	})
	return nil
}

func (n *Node) clusterOptions() cluster.Options {
	s, c := &n.opts.Settings, &n.opts.Settings.Cluster
	return cluster.Options{
		DataDir:         s.DataDir,
		Name:            nodeName(c),
		Version:         Version(),
		ClusterLabel:    c.Label,
		GossipBind:      c.ListenAddress,
		GossipAdvertise: c.AdvertiseAddress,
		Peers:           c.Peers,
		BootstrapExpect: s.Raft.BootstrapExpect,
		Join:            n.joinState.PendingRecord(),
		RaftBind:        s.Raft.ListenAddress,
		RaftAdvertise:   s.Raft.AdvertiseAddress,
		APIAddress:      n.apiAddress(),
		Gossip:          c.Gossip,
		Timing:          n.opts.Overrides.Timing,
		LogLimit:        n.opts.Overrides.LogLimit,
		Retention:       s.Retention,
		Question:        n.vote,
		Examine:         n.examineForPeer,
		Authorize:       n.offlineAuthorizer(),
		Machine:         n.machine,
		Local:           n.local,
		Logger:          n.opts.Logger,
		Registerer:      n.opts.Registerer,
		Now:             n.opts.Now,
		Elapsed:         n.opts.Elapsed,
		Transports:      n.opts.Overrides.Transports,
	}
}

// nodeName returns the value of --cluster.peer-name. The default is the host name, followed by the
// cluster port unless that is the default port. If such a name would not be stable or unique,
// nodeName returns "", and the node's ID is used as its name.
func nodeName(c *ClusterSettings) string {
	host, err := os.Hostname()
	_, port, _ := net.SplitHostPort(c.ListenAddress)
	switch {
	case c.PeerName != "", err != nil, strings.HasPrefix(host, "localhost"), port == "0":
		return c.PeerName
	case port == defaultClusterPort, port == "":
		return host
	default:
		return net.JoinHostPort(host, port)
	}
}

// explainClusterError returns an error that names the flag to change if a listen address is in use,
// and otherwise wraps err.
func (o *Options) explainClusterError(err error) error {
	s := &o.Settings
	for flag, address := range map[string]string{
		"--cluster.listen-address": s.Cluster.ListenAddress,
		"--raft.listen-address":    s.Raft.ListenAddress,
	} {
		if address == "" || o.Overrides.Transports.Stream != nil {
			continue
		}
		l, perr := net.Listen("tcp", address)
		if perr != nil {
			return listenError(flag, address, perr)
		}
		l.Close() // only a probe
	}
	return fmt.Errorf("open the cluster: %w", err)
}
