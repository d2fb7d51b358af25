package members

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/fsm/model"
)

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
