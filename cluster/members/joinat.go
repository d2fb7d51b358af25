package members

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// The errors of JoinAt.
var (
	// ErrJoinSelf says that a node was asked to join its own address.
	ErrJoinSelf = model.Errorf(model.ErrInvalid, "that is this node's own address; name another node's port between nodes")
	// ErrAlreadyMember says that a node shares its cluster with other nodes.
	ErrAlreadyMember = model.Errorf(model.ErrInvalid, "this node is a member of a cluster with other nodes; to move it, run `tocsin leave` and start it with an empty data folder")
	// ErrWasRemoved says that the node was removed from its cluster.
	ErrWasRemoved = model.Errorf(model.ErrInvalid, "this node was removed from its cluster; stop it and start it with an empty data folder")
)

// JoinAt joins the cluster of the node at address, and returns what it did once this node is a member.
// The only member of a cluster uses PrepareJoin instead.
// A member whose certificate is no longer trusted gets a new one. The call may be repeated. text is a
// join token, or empty if none is needed. Errors: ErrJoinSelf, ErrIsMemberOf, ErrWasRemoved,
// consensus.ErrRefused with the other node's reason, and those of package pki.
func (m *Manager) JoinAt(ctx context.Context, address, tokenText string) (string, error) {
	token, err := parseJoinToken(tokenText)
	if err != nil {
		return "", err
	}
	if m.peers.IsOwnAddress(address) {
		return "", ErrJoinSelf
	}
	if m.identity.Get().Member {
		return m.renewAt(ctx, address, token)
	}
	if !m.ca.IsDisabled() {
		if err := m.enroller.Enroll(ctx, address, token); err != nil {
			return "", explainEnrollError(address, err)
		}
	}
	m.setJoinAddress(address)
	for !m.raft.IsMember() {
		if !clock.Sleep(ctx, consensus.QuorumInterval/2) {
			event, _ := m.WaitingFor()
			return "", fmt.Errorf("%w: this node has its certificate, but is no member yet: it waits for %s", consensus.ErrRefused, event)
		}
	}
	return fmt.Sprintf("this node is a member of cluster %s now", m.ca.Cluster()), nil
}

// parseJoinToken returns nil for an empty text.
func parseJoinToken(tokenText string) (*pki.Token, error) {
	if tokenText == "" {
		return nil, nil
	}
	t, err := pki.ParseToken(tokenText)
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, pki.Next(err))
	}
	return &t, nil
}

// renewAt is JoinAt of a node that is or was a member.
func (m *Manager) renewAt(ctx context.Context, address string, token *pki.Token) (string, error) {
	known := false
	for _, p := range m.peers.ListPeers() {
		known = known || p.Raft == address
	}
	if !known { // the address may be a host name; only nodes of this cluster answer
		callCtx, cancel := context.WithTimeout(ctx, joinTimeout)
		who, err := describeNode(callCtx, m.client, address)
		cancel()
		if who.ID == m.self {
			return "", ErrJoinSelf
		}
		cfg, _ := m.raft.Configuration()
		known = err == nil && cfg.Has(who.ID)
	}
	switch {
	case !m.raft.IsMember():
		return "", ErrWasRemoved
	case known && m.raft.HasQuorum():
		return fmt.Sprintf("nothing to do: this node is a member of cluster %s already", m.identity.Get().Cluster), nil
	case m.ca.IsDisabled() || token == nil:
		return "", fmt.Errorf("%w (%s)", ErrAlreadyMember, m.identity.Get().Cluster)
	}
	err := m.enroller.Enroll(ctx, address, token)
	if errors.Is(err, transport.ErrOtherCluster) {
		return "", fmt.Errorf("%w: %w", ErrAlreadyMember, err)
	}
	if err != nil {
		return "", explainEnrollError(address, err)
	}
	return fmt.Sprintf("this node is a member of cluster %s already, and has a new certificate now", m.identity.Get().Cluster), nil
}

func explainEnrollError(address string, err error) error {
	return fmt.Errorf("%w at %s: %s", consensus.ErrRefused, address, transport.WithNext(err))
}

var (
	// ErrAdmitAddress says that an address cannot be admitted.
	ErrAdmitAddress = model.Errorf(model.ErrInvalid, "name a member, or the address of a new node as IP:port, as it tells it to others (--cluster.advertise-address)")
	// ErrPeerHasCluster says that there is a cluster already.
	ErrPeerHasCluster = model.Errorf(model.ErrInvalid, "this node has no cluster, and one of its peers has")
)

// Admit lets the node at an address join within the next hour, and returns what it did. A node without
// a cluster founds one first, because nodes that share no secret cannot found one together. Given a
// member's ID or name, Admit confirms that member instead. Errors: ErrAdmitAddress, ErrClusterInSight,
// ErrAmbiguous, *consensus.NoQuorumError, and those of enroll.CA.AdmitAddress.
func (m *Manager) Admit(ctx context.Context, who model.Actor, address string) (string, error) {
	if !m.isEmpty() {
		if err := m.raft.CatchUp(ctx); err != nil {
			return "", err
		}
	}
	if _, err := netip.ParseAddrPort(address); err != nil {
		id, err := m.FindPeer(address)
		if errors.Is(err, consensus.ErrUnknownPeer) {
			return "", fmt.Errorf("%w, not %.64q", ErrAdmitAddress, address)
		}
		if err != nil {
			return "", err
		}
		return m.ca.Confirm(ctx, who, id, address)
	}
	prefix, err := m.bootstrapAlone(ctx)
	if err != nil {
		return "", err
	}
	message, err := m.ca.AdmitAddress(ctx, who, address)
	return prefix + message, err
}

// bootstrapAlone founds a cluster of one, unless this node or a peer has a cluster.
func (m *Manager) bootstrapAlone(ctx context.Context) (message string, err error) {
	if !m.isEmpty() {
		return "", nil
	}
	if step := m.bootstrapView().Next(); len(step.Join) > 0 {
		return "", fmt.Errorf("%w: %s has one; admit this node there", ErrPeerHasCluster, step.Join[0].Address)
	}
	m.mu.Lock()
	m.alone = true
	m.mu.Unlock()
	own := m.proposedClusterID()
	m.identity.Update(func(to *datadir.Identity) { to.Bootstrapping = own })
	for !m.ca.IsInitialized() {
		if !clock.Sleep(ctx, consensus.QuorumInterval) {
			return "", m.raft.NoQuorum(ctx.Err())
		}
	}
	return "this node has founded a cluster; ", nil
}

// drainTimeout is how long a leaving node may take to finish its notifications: the lifetime of a claim.
const drainTimeout = 10 * time.Second

// CheckLeave returns an error if this node cannot leave its cluster now. force allows it even if the
// others lose their quorum. Errors: ErrNotMember, consensus.ErrRefused with the reason and what to do.
func (m *Manager) CheckLeave(force bool) error {
	cfg, _ := m.raft.Configuration()
	self, _ := cfg.Find(m.self)
	switch {
	case !m.raft.IsMember() || m.WasRemoved():
		return ErrNotMember
	case cfg.IsLastVoter(m.self):
		return fmt.Errorf("%w: this node has the only vote: without it there would be no cluster left. "+
			"To end the cluster, stop the node; to move it, let another node join first", consensus.ErrRefused)
	case !m.raft.HasQuorum():
		_, missing := m.countOtherVoters(cfg, m.self)
		return fmt.Errorf("%w: without a quorum no node can leave. Bring back %s first; "+
			"if they are gone for good, see `tocsin help recover`", consensus.ErrRefused, strings.Join(missing, " or "))
	}
	var refusal *transport.Refusal
	if errors.As(m.checkQuorumWithout(cfg, self, force, "removing"), &refusal) {
		return fmt.Errorf("%w: %s", consensus.ErrRefused, refusal.Text)
	}
	return nil
}

// Leave removes this node from its cluster and returns what it did. It first finishes its
// notifications and hands over leadership, so that no receiver is notified twice. On an error the node
// stays a member. Errors: those of MayLeave, *consensus.NoQuorumError.
func (m *Manager) Leave(ctx context.Context, force bool) (message string, err error) {
	if err := m.CheckLeave(force); err != nil {
		return "", err
	}
	m.peers.SetDraining(true)
	defer func() {
		if err != nil {
			m.peers.SetDraining(false)
		}
	}()
	m.awaitDrained(ctx)
	if m.raft.Leads() {
		if err := m.TransferLeadership(ctx, ""); err != nil {
			return "", fmt.Errorf("have another node lead: %w", err)
		}
	}
	return m.ChangeMember(ctx, Change{Op: OpRemove, Node: m.self, Force: force})
}

// awaitDrained waits until this node has no claim any more, and nothing to merge.
func (m *Manager) awaitDrained(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	for (hasClaim(m.opts.Machine.View(), m.self) || m.opts.PendingOverlays() > 0) && clock.Sleep(ctx, consensus.QuorumInterval) {
	}
}

// hasClaim reports whether a node has a claim.
func hasClaim(v *fsm.View, id model.NodeID) bool {
	for e := range v.Claims() {
		if e.Claim != nil && e.Claim.Node == id {
			return true
		}
	}
	return false
}
