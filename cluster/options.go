package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/enroll"
	"tocsin/cluster/gossip"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/model"
	"tocsin/store"
)

// Options configure a node. A field that names no default is required.
type Options struct {
	// DataDir is the folder for the node's identity and its raft folder. It
	// must exist and be used by one process at a time.
	DataDir string
	// Name is for people, and a new node replaces the dead member of its name. It need not
	// be unique. Default: the node ID.
	Name string
	// Version is the program's version, for the others to see.
	Version string
	// ClusterLabel keeps gossip of separate clusters apart on one network;
	// all nodes of a cluster have the same. May be empty.
	ClusterLabel string

	// GossipBind is host:port for all that goes between nodes: TCP, and UDP for
	// gossip, which works without. Empty switches clustering off: one voter, no
	// gossip, Raft on a free loopback port.
	GossipBind string
	// GossipAdvertise is the advertised IP:port. Default: detected.
	GossipAdvertise string
	// Peers are host:port of the other nodes; this node may be among them.
	// Package bootstrap says how they make a cluster.
	Peers []string
	// BootstrapExpect is how many nodes are to found the cluster; 0: all that Peers
	// name, and this one.
	BootstrapExpect int
	// Join is the pending join of a node that has left its own cluster; see Node.PrepareJoin. Such a
	// node never bootstraps a cluster by itself. Default: none.
	Join datadir.Join

	// RaftBind is a second host:port, advertised for all traffic but gossip. GossipBind still accepts
	// that traffic, for nodes that know only that address. Default: none.
	RaftBind string
	// RaftAdvertise is the advertised host:port. Default: the gossip address, or its host with the
	// port of RaftBind.
	RaftAdvertise string
	// APIAddress is the advertised host:port or URL of the HTTP API.
	APIAddress string

	// Gossip are the timings of the --cluster.* flags; zero fields take
	// Alertmanager's defaults.
	Gossip gossip.Timing
	// Timing are Raft's and the claims' timings; zero fields take defaults.
	Timing consensus.Timing
	// Retention is how long expired silences, idle ledger entries and the
	// delivery history are kept. Default 120 h.
	Retention time.Duration

	// Question answers another node's AskVoters; a non-empty result or an error is an objection. Nil never objects. It must
	// return soon after ctx ends.
	Question func(ctx context.Context, body []byte) (objection []byte, err error)

	// Examine answers another node's Examine. Nil refuses. It must return soon
	// after ctx ends.
	Examine func(ctx context.Context, body []byte) ([]byte, error)

	// Authorize returns an error if the state does not permit a silence or acknowledgement that who
	// made without a quorum; the change is then dropped. Nil permits all. It must not block.
	Authorize func(who model.Actor, made model.Millis) error

	State   *store.State
	Machine *fsm.Machine
	Local   *store.Local

	Logger     *slog.Logger          // default: discard
	Registerer prometheus.Registerer // nil: no metrics
	// Now is the machine's wall clock; default time.Now. Only Node.Now reads it.
	Now func() time.Time
	// Elapsed is a monotonic clock that includes the time the machine was suspended: clock.SinceBoot.
	// Default: that of package time, which may not include it.
	Elapsed func() time.Duration

	Security   Security
	Transports Transports
	Disk       consensus.DiskFaults // fails or delays Raft's writes; default none
	LogLimit   int64                // for tests: the Raft log is cut above so many bytes
}

// Transports replace the network, for tests. Nil fields mean the real one.
type Transports struct {
	// Stream and Packets are what GossipBind would open; without Packets there is no
	// gossip. Dial reaches others.
	Stream  net.Listener
	Packets net.PacketConn
	Dial    transport.DialFunc
	// Resolve finds the addresses of a host name.
	Resolve gossip.ResolveFunc
}

// ErrBadOptions says that options contradict each other or are incomplete.
var ErrBadOptions = errors.New("bad cluster options")

func (o *Options) setDefaults() error {
	switch {
	case o.DataDir == "":
		return fmt.Errorf("%w: no data folder", ErrBadOptions)
	case o.Machine == nil:
		return fmt.Errorf("%w: no state machine", ErrBadOptions)
	case o.GossipBind == "" && len(o.Peers) > 0:
		return fmt.Errorf("%w: peers are given but clustering is off", ErrBadOptions)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Retention = cmp.Or(o.Retention, 120*time.Hour)
	return o.Timing.SetDefaults()
}

// Security configures how nodes authenticate each other. With the zero value, addresses alone decide
// who may join.
type Security struct {
	// JoinToken lets this node into a closed cluster, or founds one; nil: none.
	JoinToken *pki.Token
	// Own are the operator's own certificates, used instead of the cluster's.
	Own *pki.Own
	// OverInjected switches TLS on over injected transports, too, which have
	// none otherwise. For tests.
	OverInjected bool
	// Proofs is enroll.Options.Proofs.
	Proofs func() (active, file *enroll.Proof)
}

// wantsTLS reports whether there is to be TLS.
func (o *Options) wantsTLS() bool {
	return o.Transports.Stream == nil || o.Security.OverInjected
}
