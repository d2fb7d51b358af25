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
	// ErrIsMemberOf says that a node shares its cluster with other nodes.
	ErrIsMemberOf = model.Errorf(model.ErrInvalid, "this node is a member of a cluster with other nodes; to move it, run `tocsin leave` and start it with an empty data folder")
	// ErrWasRemoved says that the node was removed from its cluster.
	ErrWasRemoved = model.Errorf(model.ErrInvalid, "this node was removed from its cluster; stop it and start it with an empty data folder")
)

// JoinAt joins the cluster of the node at address, and returns what it did once this node is a member.
// The only member of a cluster uses PrepareJoin instead.
// A member whose certificate is no longer trusted gets a new one. The call may be repeated. text is a
// join token, or empty if none is needed. Errors: ErrJoinSelf, ErrIsMemberOf, ErrWasRemoved,
// consensus.ErrRefused with the other node's reason, and those of package pki.
func (m *Manager) JoinAt(ctx context.Context, address, text string) (string, error) {
	token, err := parseJoinToken(text)
	if err != nil {
		return "", err
	}
	if m.peers.IsOwnAddress(address) {
		return "", ErrJoinSelf
	}
	if m.identity.Get().Member {
		return m.renewAt(ctx, address, token)
	}
	if !m.ca.IsOff() {
		if err := m.enroller.Enrol(ctx, address, token); err != nil {
			return "", explainEnrol(address, err)
		}
	}
	m.joinVia(address)
	for !m.raft.IsMember() {
		if !clock.Sleep(ctx, consensus.QuorumInterval/2) {
			event, _ := m.WaitingFor()
			return "", fmt.Errorf("%w: this node has its certificate, but is no member yet: it waits for %s", consensus.ErrRefused, event)
		}
	}
	return fmt.Sprintf("this node is a member of cluster %s now", m.ca.Cluster()), nil
}

// parseJoinToken returns nil for an empty text.
func parseJoinToken(text string) (*pki.Token, error) {
	if text == "" {
		return nil, nil
	}
	t, err := pki.ParseToken(text)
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
		asking, cancel := context.WithTimeout(ctx, joinTime)
		who, err := askWho(asking, m.client, address)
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
	case m.ca.IsOff() || token == nil:
		return "", fmt.Errorf("%w (%s)", ErrIsMemberOf, m.identity.Get().Cluster)
	}
	err := m.enroller.Enrol(ctx, address, token)
	if errors.Is(err, transport.ErrOtherCluster) {
		return "", fmt.Errorf("%w: %w", ErrIsMemberOf, err)
	}
	if err != nil {
		return "", explainEnrol(address, err)
	}
	return fmt.Sprintf("this node is a member of cluster %s already, and has a new certificate now", m.identity.Get().Cluster), nil
}

func explainEnrol(address string, err error) error {
	return fmt.Errorf("%w at %s: %s", consensus.ErrRefused, address, transport.WithNext(err))
}

var (
	// ErrAdmitAddress says that an address cannot be admitted.
	ErrAdmitAddress = model.Errorf(model.ErrInvalid, "name a member, or the address of a new node as IP:port, as it tells it to others (--cluster.advertise-address)")
	// ErrClusterInSight says that there is a cluster already.
	ErrClusterInSight = model.Errorf(model.ErrInvalid, "this node has no cluster, and one of its peers has")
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
		return m.ca.Recognise(ctx, who, id, address)
	}
	founded, err := m.foundAlone(ctx)
	if err != nil {
		return "", err
	}
	did, err := m.ca.AdmitAddress(ctx, who, address)
	return founded + did, err
}

// foundAlone founds a cluster of one, unless this node or a peer has a cluster.
func (m *Manager) foundAlone(ctx context.Context) (did string, err error) {
	if !m.isEmpty() {
		return "", nil
	}
	if step := m.foundingView().Next(); len(step.Join) > 0 {
		return "", fmt.Errorf("%w: %s has one; admit this node there", ErrClusterInSight, step.Join[0].At)
	}
	m.mu.Lock()
	m.lone = true
	m.mu.Unlock()
	own := m.ownCluster()
	m.identity.Change(func(to *datadir.Identity) { to.Founding = own })
	for !m.ca.IsFounded() {
		if !clock.Sleep(ctx, consensus.QuorumInterval) {
			return "", m.raft.NoQuorum(ctx.Err())
		}
	}
	return "this node has founded a cluster; ", nil
}

// finishTime is how long a leaving node may take to finish its notifications: the lifetime of a claim.
const finishTime = 10 * time.Second

// MayLeave returns an error if this node cannot leave its cluster now. force allows it even if the
// others lose their quorum. Errors: ErrNotMember, consensus.ErrRefused with the reason and what to do.
func (m *Manager) MayLeave(force bool) error {
	cfg, _ := m.raft.Configuration()
	self, _ := cfg.Find(m.self)
	switch {
	case !m.raft.IsMember() || m.WasRemoved():
		return ErrNotMember
	case cfg.IsLastVoter(m.self):
		return fmt.Errorf("%w: this node has the only vote: without it there would be no cluster left. "+
			"To end the cluster, stop the node; to move it, let another node join first", consensus.ErrRefused)
	case !m.raft.HasQuorum():
		_, missing := m.voters(cfg, m.self)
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
func (m *Manager) Leave(ctx context.Context, force bool) (did string, err error) {
	if err := m.MayLeave(force); err != nil {
		return "", err
	}
	m.peers.SetDraining(true)
	defer func() {
		if err != nil {
			m.peers.SetDraining(false)
		}
	}()
	m.finish(ctx)
	if m.raft.Leads() {
		if err := m.TransferLeadership(ctx, ""); err != nil {
			return "", fmt.Errorf("have another node lead: %w", err)
		}
	}
	return m.ChangeMember(ctx, MemberChange{Op: OpRemove, Node: m.self, Force: force})
}

// finish waits until this node has no claim any more, and nothing to merge.
func (m *Manager) finish(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, finishTime)
	defer cancel()
	for (isSending(m.opts.Machine.View(), m.self) || m.opts.PendingOverlays() > 0) && clock.Sleep(ctx, consensus.QuorumInterval) {
	}
}

// isSending reports whether a node has a claim.
func isSending(v *fsm.View, id model.NodeID) bool {
	for e := range v.Claims() {
		if e.Claim != nil && e.Claim.Node == id {
			return true
		}
	}
	return false
}
