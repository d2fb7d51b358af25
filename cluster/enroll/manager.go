package enroll

import (
	"log/slog"
	"sync/atomic"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
	"tocsin/cluster/nodeauth"
	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// Options configure a Manager. Fields are required unless noted otherwise.
type Options struct {
	Self    model.NodeID
	DataDir string
	Machine *fsm.Machine
	// HasOpenPeriod is set if a cluster that this node bootstraps begins with an open period.
	HasOpenPeriod bool
	// ConfiguredPeers holds the values of --cluster.peer.
	ConfiguredPeers []string
	// Kubernetes makes all pods of the peers' StatefulSet count as listed.
	Kubernetes bool
	// JoinToken is the optional token with which this node joins or bootstraps a cluster.
	JoinToken *nodeauth.Token
	// Secrets returns the current secrets of the configuration, or false while they are unknown. It
	// must not block, and must be safe for concurrent use. If it is nil, there are no secrets.
	Secrets func() (Secrets, bool)
	// OnMismatch, if set, is called when an applicant has other secrets, which may be newer. It must
	// not block.
	OnMismatch func()

	Trust    *nodeauth.Trust
	Refusals *nodeauth.Refusals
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

// Manager keeps this node's keys in sync with the replicated state, rotates the cluster key, and
// manages join tokens and the join policy. It is safe for concurrent use.
type Manager struct {
	opts    Options
	guesses guessLimit    // shared by Client and Server
	changed chan struct{} // signaled when the replicated records change
	// applied reports the keys that both TLS and gossip have received.
	applied atomic.Pointer[nodeauth.Report]
	// lastAttempt is nil unless this process has bootstrapped a cluster with other nodes.
	lastAttempt atomic.Pointer[joinAttempt]
}

// NewManager returns a Manager. Nothing runs before Run.
func NewManager(opts Options) *Manager {
	if opts.Secrets == nil {
		opts.Secrets = func() (Secrets, bool) { return Secrets{}, true }
	}
	m := &Manager{opts: opts, changed: make(chan struct{}, 1)}
	m.applied.Store(&nodeauth.Report{})
	return m
}

// address returns this node's advertised address.
func (m *Manager) address() string { return m.opts.Peers.Address(m.opts.Self) }

// KeyCluster returns the cluster whose key this node has. It returns "" if the node has yet to enroll.
func (m *Manager) KeyCluster() model.ClusterID { return m.opts.Trust.Cluster() }

// UsesExternalCertificates reports whether the operator supplies the certificates. In that case,
// neither a join token nor the configuration's secrets let a node join.
func (m *Manager) UsesExternalCertificates() bool { return m.opts.Trust.IsExternal() }

// CertificateExpiry returns when the operator's certificate of this node expires, or the zero time.
func (m *Manager) CertificateExpiry() time.Time { return m.opts.Trust.CertificateExpiry() }
