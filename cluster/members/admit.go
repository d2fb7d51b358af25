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
	// ErrAdmitAddress means that the argument of Admit is neither a member nor an IP address and
	// port.
	ErrAdmitAddress = model.Errorf(model.ErrInvalid, "expected a member, or the advertised IP:port of a new node (--cluster.advertise-address)")
	// errPeerHasCluster means that Admit would bootstrap a second cluster.
	errPeerHasCluster = model.Errorf(model.ErrInvalid, "this node has no cluster, but one of its peers does")
)

// Admit allows the node at address to join within the next hour, and returns a message for the
// operator. If this node has no cluster, Admit first bootstraps a single-node cluster, because
// nodes need a shared secret to bootstrap together. The address may also be a member's ID or name.
// In that case Admit confirms the member (see enroll.CA.Confirm).
//
// It returns ErrAdmitAddress, ErrAmbiguous, a *consensus.NoQuorumError, or an error of
// enroll.CA.AdmitAddress. It also fails if this node has no cluster but one of its peers does.
func (m *Manager) Admit(ctx context.Context, actor model.Actor, address string) (string, error) {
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
		return m.ca.Confirm(ctx, actor, id, address)
	}
	prefix, err := m.bootstrapAlone(ctx)
	if err != nil {
		return "", err
	}
	message, err := m.ca.AdmitAddress(ctx, actor, address)
	return prefix + message, err
}

// bootstrapAlone bootstraps a single-node cluster and waits until the cluster has a CA. It does
// nothing if this node already has a cluster, and fails if a peer has a cluster.
func (m *Manager) bootstrapAlone(ctx context.Context) (message string, err error) {
	if !m.isEmpty() {
		return "", nil
	}
	if step := m.bootstrapView().Next(); len(step.Join) > 0 {
		return "", fmt.Errorf("%w: run the command on %s instead", errPeerHasCluster, step.Join[0].Address)
	}
	m.mu.Lock()
	m.bootstrapsAlone = true
	m.mu.Unlock()
	clusterID := m.proposedClusterID()
	m.identity.Update(func(identity *datadir.Identity) { identity.Bootstrapping = clusterID })
	for !m.ca.IsInitialized() {
		if !clock.Sleep(ctx, consensus.QuorumInterval) {
			return "", m.raft.NoQuorum(ctx.Err())
		}
	}
	return "bootstrapped a new cluster; ", nil
}
