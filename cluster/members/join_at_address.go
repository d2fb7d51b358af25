package members

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Errors of JoinAt and PrepareJoin.
var (
	// ErrJoinSelf means that the address is this node's own.
	ErrJoinSelf = model.Errorf(model.ErrInvalid, "that is this node's own address; use the cluster address of another node")
	// ErrAlreadyMember means that this node shares a cluster with other nodes.
	ErrAlreadyMember = model.Errorf(model.ErrInvalid, "this node is a member of a cluster with other nodes; to move it, run `tocsin leave` and start it with an empty data directory")
	// errWasRemoved means that this node was removed from its cluster.
	errWasRemoved = model.Errorf(model.ErrInvalid, "this node was removed from its cluster; stop it and start it with an empty data directory")
)

// JoinAt joins the cluster of the node at address. It blocks until this node is a member or ctx
// ends, and returns a message for the operator. tokenText is a join token, or empty if none is
// needed. The call is idempotent. If this node is already a member but its certificate is no longer
// trusted, JoinAt obtains a new certificate. The only member of a cluster must use PrepareJoin
// instead.
//
// It returns ErrJoinSelf, ErrAlreadyMember, consensus.ErrRefused with the other node's reason, or
// an error of pki.ParseToken. It also fails if this node was removed from its cluster.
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
	// Wait for the conditions that a repeated call tests. Otherwise it would enroll again, with a
	// token that may be used up.
	for !m.identity.Get().Member || !m.raft.HasQuorum() {
		if !clock.Sleep(ctx, consensus.QuorumInterval/2) {
			event, _ := m.WaitingFor()
			return "", fmt.Errorf("%w: this node has a certificate but has not joined yet: it is waiting for %s", consensus.ErrRefused, cmp.Or(event, "a quorum"))
		}
	}
	return fmt.Sprintf("this node is a member of cluster %s now", m.ca.Cluster()), nil
}

// parseJoinToken parses a join token. It returns nil if tokenText is empty.
func parseJoinToken(tokenText string) (*pki.Token, error) {
	if tokenText == "" {
		return nil, nil
	}
	t, err := pki.ParseToken(tokenText)
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, pki.Hint(err))
	}
	return &t, nil
}

// renewAt implements JoinAt for a node that is or was a member.
func (m *Manager) renewAt(ctx context.Context, address string, token *pki.Token) (string, error) {
	isMemberAddress := false
	for _, p := range m.peers.ListPeers() {
		isMemberAddress = isMemberAddress || p.Raft == address
	}
	if !isMemberAddress { // Ask the node, because address may be a member's host name. Only nodes of this cluster respond.
		callCtx, cancel := context.WithTimeout(ctx, joinTimeout)
		node, err := describeNode(callCtx, m.client, address)
		cancel()
		if node.ID == m.self {
			return "", ErrJoinSelf
		}
		cfg, _ := m.raft.Configuration()
		isMemberAddress = err == nil && cfg.Has(node.ID)
	}
	switch {
	case !m.raft.IsMember():
		return "", errWasRemoved
	case isMemberAddress && m.raft.HasQuorum():
		return fmt.Sprintf("nothing to do: this node is already a member of cluster %s", m.identity.Get().Cluster), nil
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
	return fmt.Sprintf("this node is already a member of cluster %s, and now has a new certificate", m.identity.Get().Cluster), nil
}

func explainEnrollError(address string, err error) error {
	return fmt.Errorf("%w at %s: %s", consensus.ErrRefused, address, transport.WithHint(err))
}
