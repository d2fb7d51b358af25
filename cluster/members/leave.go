package members

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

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
	var refusal *transport.RemoteError
	if errors.As(m.checkQuorumWithout(cfg, self, force, "removing"), &refusal) {
		return fmt.Errorf("%w: %s", consensus.ErrRefused, refusal.Message)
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
	if m.raft.IsLeader() {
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
