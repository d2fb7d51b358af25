package members

import (
	"cmp"
	"context"
	"fmt"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/enroll"
	"tocsin/cluster/lifecycle"
	"tocsin/cluster/nodeauth"
	"tocsin/cluster/transport"
	"tocsin/dispatcher/loop"
	"tocsin/fsm/model"
)

// ErrJoinSelf means that the address of a join is this node's own.
var ErrJoinSelf = model.Errorf(model.ErrInvalid, "that is this node's own address; use the cluster address of another node")

var errClusteringDisabled = model.Errorf(model.ErrInvalid,
	"clustering is disabled on this node; restart it without the empty --cluster.listen-address")

// JoinAt makes this node a member of the cluster of the node at r.Address. It is idempotent.
//
// An empty node joins at once, and JoinAt blocks until it is a member or ctx ends. Any other node has
// to move, so JoinAt calls Options.Restart and returns a result with Pending set. After an error, such
// a node is unchanged.
//
// It returns ErrJoinSelf, model.ErrInvalid if this node must not leave its cluster,
// consensus.ErrRefused with the other node's reason, or a disk error.
func (m *Manager) JoinAt(ctx context.Context, r model.JoinRequest) (model.JoinResult, error) {
	token, err := parseJoinToken(r.Token)
	if err != nil {
		return model.JoinResult{}, err
	}
	if m.departing.Load() { // the move is committed, whether or not r.Address still responds
		return model.JoinResult{Pending: true, Message: "this node is restarting to join another cluster"}, nil
	}
	step, err := m.answerRequest(ctx, r.Address)
	if err != nil {
		return model.JoinResult{}, err
	}
	switch step.Action {
	case lifecycle.Stay:
		return model.JoinResult{Message: fmt.Sprintf("nothing to do: this node is already a member of cluster %s", m.dataCluster())}, nil
	case lifecycle.Join:
		return m.joinOnRequest(ctx, step.Peers[0], token)
	case lifecycle.Move:
		if err := m.move(ctx, step, datadir.Join{Address: r.Address, ImportToken: r.ImportToken}, token); err != nil {
			if hint := nodeauth.Hint(err); hint != "" {
				err = fmt.Errorf("%w; %s", err, hint)
			}
			return model.JoinResult{}, err
		}
		return model.JoinResult{
			Pending: true,
			Message: "the cluster at " + r.Address + " has admitted this node, which is restarting to join it",
		}, nil
	default:
		return model.JoinResult{}, model.Errorf(model.ErrInvalid, "%s; %s", step.Reason, step.Advice)
	}
}

// answerRequest returns the step with which this node follows a request to join at address.
func (m *Manager) answerRequest(ctx context.Context, address string) (lifecycle.Step, error) {
	switch {
	case m.peers.Gossip() == nil:
		return lifecycle.Step{}, errClusteringDisabled
	case m.peers.IsOwnAddress(address):
		return lifecycle.Step{}, ErrJoinSelf
	}
	// The response needs no proof, because enrollment authenticates both nodes.
	node, err := m.enroller.Identify(ctx, address)
	switch {
	case err != nil:
		return lifecycle.Step{}, fmt.Errorf("%w; this node is unchanged", explainEnrollError(address, err))
	case node.ID == m.self:
		return lifecycle.Step{}, fmt.Errorf("%w (if that is another machine, "+
			"its data directory is a copy of this node's: empty one of the two)", ErrJoinSelf)
	}
	v := m.view()
	v.Request = &lifecycle.Peer{Address: address, Node: node}
	return lifecycle.Next(v), nil
}

// joinOnRequest enrolls an empty node at target, and waits until Run has made it a member.
func (m *Manager) joinOnRequest(ctx context.Context, target lifecycle.Peer, token *nodeauth.Token) (model.JoinResult, error) {
	if token != nil || m.enrollment.KeyCluster() != target.Node.Cluster {
		if err := m.enroller.Enroll(ctx, target.Address, enroll.Application{Token: token}); err != nil {
			return model.JoinResult{}, explainEnrollError(target.Address, err)
		}
	}
	m.requested.Store(&target.Address)
	for !m.identity.Get().Member || !m.raft.HasQuorum() {
		if !loop.Sleep(ctx, consensus.QuorumInterval/2) {
			return model.JoinResult{}, fmt.Errorf("%w: this node was admitted but has not joined yet: it is waiting for %s",
				consensus.ErrRefused, cmp.Or(m.Status().Waiting, "a quorum"))
		}
	}
	return model.JoinResult{Message: fmt.Sprintf("this node is a member of cluster %s now", m.enrollment.KeyCluster())}, nil
}

// parseJoinToken parses a join token. It returns nil if tokenText is empty.
func parseJoinToken(tokenText string) (*nodeauth.Token, error) {
	if tokenText == "" {
		return nil, nil
	}
	t, err := nodeauth.ParseToken(tokenText)
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, nodeauth.Hint(err))
	}
	return &t, nil
}

func explainEnrollError(address string, err error) error {
	return fmt.Errorf("%w at %s: %s", consensus.ErrRefused, address, transport.WithHint(err))
}
