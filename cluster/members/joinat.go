package members

import (
	"context"
	"errors"
	"fmt"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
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
	return fmt.Errorf("%w at %s: %s", consensus.ErrRefused, address, transport.WithHint(err))
}
