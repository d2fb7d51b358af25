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

// Options configure a CA. Fields are required unless noted otherwise.
type Options struct {
	Self     model.NodeID
	DataDir  string
	Identity *datadir.IdentityStore
	Machine  *fsm.Machine
	// HasPeers is set if the node was started with --cluster.peer. If such a node bootstraps a
	// cluster, the cluster has no open period (see join_policy.go).
	HasPeers bool
	// AdmitsSiblings makes the addresses of all pods of the peers' StatefulSet count as known.
	AdmitsSiblings bool
	// JoinToken is the optional token with which this node joins or bootstraps a cluster.
	JoinToken *pki.Token
	// Proofs returns the secrets of the active configuration and of this node's configuration file.
	// Each result is nil until that configuration is loaded. Proofs must not block, and must be
	// safe for concurrent use. If Proofs itself is nil, the configuration is treated as having no
	// secrets.
	Proofs func() (active, file *Proof)

	// Trust is nil if the nodes do not use TLS, which disables enrollment.
	Trust    *pki.Trust
	Refusals *pki.Refusals
	Port     *transport.Port
	Client   *transport.Client
	Raft     *consensus.Raft
	Peers    Peers

	// Now returns the corrected wall clock.
	Now    func() time.Time
	Logger *slog.Logger
}

// Peers is the part of peers.Peers that enrollment uses.
type Peers interface {
	// Gossip returns nil if clustering is disabled.
	Gossip() *gossip.Gossip
	// Members returns all known nodes, including dead ones.
	Members() []gossip.Member
	// Address returns a node's advertised address, or "" if it is unknown.
	Address(id model.NodeID) string
	// IsOwnAddress reports whether this node listens at address.
	IsOwnAddress(address string) bool
	// IsKnownHost reports whether host belongs to a member or a configured peer.
	IsKnownHost(host string) bool
}

// CA is this node's copy of the cluster's certificate authority. It keeps the node's certificate
// and gossip keys in sync with the replicated state, rotates keys, and manages join tokens and the
// join policy. It is safe for concurrent use.
type CA struct {
	opts   Options
	proofs proofSource
	// gossipKey encrypts this node's gossip while the node has no cluster. If the node bootstraps a
	// cluster, this becomes the cluster's gossip key.
	gossipKey pki.Item
	guesses   guessLimit    // shared by Client and Server
	changed   chan struct{} // signaled when the replicated records change

	mu           sync.Mutex // guards the fields below
	bootstrapCA  *pki.CA    // the CA of the cluster being bootstrapped
	gossipReport pki.Report // the gossip keys that this node uses
}

// NewCA returns a CA. Nothing runs before Run.
func NewCA(opts Options) *CA {
	return &CA{
		opts: opts, proofs: opts.Proofs, gossipKey: pki.NewGossipKey(opts.Now()),
		changed: make(chan struct{}, 1),
	}
}

// address returns this node's advertised address.
func (ca *CA) address() string { return ca.opts.Peers.Address(ca.opts.Self) }

// cluster returns the cluster in this node's identity, or "".
func (ca *CA) cluster() model.ClusterID { return ca.opts.Identity.Get().Cluster }

// Cluster returns the ID of the cluster that issued this node's certificate. If the node has no
// certificate, it returns the cluster ID from the node's identity.
func (ca *CA) Cluster() model.ClusterID {
	if ca.opts.Trust != nil && ca.opts.Trust.Cluster() != "" {
		return ca.opts.Trust.Cluster()
	}
	return ca.cluster()
}

// Trust returns this node's certificate and CAs, or nil if the nodes do not use TLS.
func (ca *CA) Trust() *pki.Trust { return ca.opts.Trust }

// IsDisabled reports whether the cluster has no CA of its own, because TLS is off or the operator
// supplies the certificates.
func (ca *CA) IsDisabled() bool { return ca.opts.Trust == nil || ca.opts.Trust.IsExternal() }

// Run calls Sync whenever the replicated records change, and at least once a minute, until ctx
// ends.
func (ca *CA) Run(ctx context.Context) {
	if ca.opts.Trust == nil {
		return
	}
	defer ca.opts.Machine.Observe(ca.observe)()
	ca.runSync(ctx)
}

// HasNoCertificate reports whether this node has yet to enroll. Members refuse its connections
// until it does.
func (ca *CA) HasNoCertificate() bool {
	return ca.opts.Trust != nil && !ca.opts.Trust.IsExternal() && ca.opts.Trust.Cluster() == ""
}

// UsesExternalCertificates reports whether the operator supplies the certificates. In that case,
// neither a join token nor the configuration's secrets let a node join.
func (ca *CA) UsesExternalCertificates() bool {
	return ca.opts.Trust != nil && ca.opts.Trust.IsExternal()
}
