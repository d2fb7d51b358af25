// Package enroll is this node's part in the cluster's certificate authority: it decides which nodes may
// join, gives them their certificates, and keeps the authority, the join tokens and the gossip keys, all
// of which are records of the replicated state.
//
// A node without a certificate asks a member for one (ask.go), which answers (door.go). The newcomer
// needs a join token, or shows that it has the cluster's configuration (admission.go, Proof). A node that
// founds a cluster makes its authority and gives the other founders their certificates (found.go).
// Certificates, authorities and gossip keys follow the state (records.go, keys.go).
//
// Any member signs certificates, because all have the authority's key in their state; only the use of a
// token goes through the log. If only the leader signed, a cluster without a quorum could never renew
// expired certificates.
//
// It must not know how members are added, nor how a connection is vetted (packages transport and pki).
package enroll

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/gossip"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// Options configure a CA. All fields are required unless they say otherwise.
type Options struct {
	Self     model.NodeID
	DataDir  string
	Identity *datadir.IdentityStore
	Machine  *fsm.Machine
	// HasPeers: this node was given peers, so it does not found a cluster that is open at first.
	HasPeers bool
	// JoinToken lets this node into a closed cluster, or founds one; may be nil.
	JoinToken *pki.Token
	// Proofs returns the proofs of the active configuration and of this node's own file; each is nil
	// until it is loaded. It must not block, and may be called from several goroutines. If the field
	// is nil, there is nothing to prove.
	Proofs func() (active, file *Proof)

	// Trust is nil where there is no TLS. Then nobody enrols.
	Trust    *pki.Trust
	Refusals *pki.Refusals
	Port     *transport.Port
	Client   *transport.Client
	Raft     *consensus.Raft
	Peers    Peers

	// Now is the corrected wall clock.
	Now    func() time.Time
	Logger *slog.Logger
}

// Peers is what a CA needs to know of the other nodes.
type Peers interface {
	// Gossip is nil when clustering is off.
	Gossip() *gossip.Gossip
	// Members are the nodes that were heard of, dead ones included.
	Members() []gossip.Member
	// Address returns a node's advertised address, "" if it is not known.
	Address(id model.NodeID) string
	// IsOwnAddress reports whether this node listens at an address.
	IsOwnAddress(address string) bool
	// IsKnownHost is for transport.ConnLimit.
	IsKnownHost(host string) bool
}

// CA is this node's part in the cluster's certificate authority. All methods may be called from
// several goroutines.
type CA struct {
	opts   Options
	proofs proofSource
	// gossipKey is the key of this node's gossip while it has no cluster, and of the cluster that
	// it may found.
	gossipKey pki.Item
	guesses   guessLimit    // shared by Client and Server
	changed   chan struct{} // the state's records have changed

	mu           sync.Mutex     // guards the rest
	bootstrapCA  *pki.Authority // of the cluster that is being founded
	gossipReport pki.Report     // the gossip keys that this node uses
}

// NewCA makes a CA. Nothing runs before Run.
func NewCA(opts Options) *CA {
	return &CA{
		opts: opts, proofs: opts.Proofs, gossipKey: pki.NewGossipKey(opts.Now()),
		changed: make(chan struct{}, 1),
	}
}

// address is where others reach this node.
func (ca *CA) address() string { return ca.opts.Peers.Address(ca.opts.Self) }

// cluster is the one that this node belongs to, "" if it is not known.
func (ca *CA) cluster() model.ClusterID { return ca.opts.Identity.Get().Cluster }

// Cluster is the cluster that this node has a certificate of or, without one, belongs to.
func (ca *CA) Cluster() model.ClusterID {
	if ca.opts.Trust != nil && ca.opts.Trust.Cluster() != "" {
		return ca.opts.Trust.Cluster()
	}
	return ca.cluster()
}

// IsDisabled reports whether the cluster has no authority of its own: there is no TLS, or the
// certificates are the operator's.
func (ca *CA) IsDisabled() bool { return ca.opts.Trust == nil || ca.opts.Trust.External() }

// Run follows the state and enrols other nodes until ctx ends.
func (ca *CA) Run(ctx context.Context) {
	if ca.opts.Trust == nil {
		return
	}
	defer ca.opts.Machine.Observe(ca.observe)()
	ca.runSync(ctx)
}

// HasNoCertificate reports whether this node has no certificate yet, so that members refuse its
// connections.
func (ca *CA) HasNoCertificate() bool {
	return ca.opts.Trust != nil && !ca.opts.Trust.External() && ca.opts.Trust.Cluster() == ""
}

// UsesExternalCertificates reports whether the nodes have the operator's certificates, so that tokens
// and the configuration let nobody in.
func (ca *CA) UsesExternalCertificates() bool {
	return ca.opts.Trust != nil && ca.opts.Trust.External()
}
