package members

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/transport"
	"tocsin/dispatcher/loop"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// drainTimeout limits how long a leaving node waits for its notifications to finish. It equals the
// lifetime of a claim.
const drainTimeout = 10 * time.Second

// checkLeave returns nil if this node can leave its cluster now. If force is set, it may leave even
// if the remaining nodes lose their quorum. The error is ErrNotMember, or consensus.ErrRefused with
// the reason and advice.
func (m *Manager) checkLeave(force bool) error {
	cfg, _ := m.raft.Configuration()
	self, _ := cfg.Find(m.self)
	switch {
	case !m.raft.IsMember() || m.WasRemoved():
		return ErrNotMember
	case cfg.IsLastVoter(m.self):
		return fmt.Errorf("%w: this node is the only voter, so leaving would destroy the cluster. "+
			"To shut the cluster down, stop the node; to move it, add another node first", consensus.ErrRefused)
	case !m.raft.HasQuorum():
		_, missing := m.countOtherVoters(cfg, m.self, m.peers.IsAlive)
		return fmt.Errorf("%w: a node cannot leave without a quorum. Bring back %s first; "+
			"if they are permanently lost, see `tocsin help recover`", consensus.ErrRefused, strings.Join(missing, " or "))
	}
	var refusal *transport.RemoteError
	if errors.As(m.checkQuorumWithout(cfg, self, force, m.peers.IsAlive), &refusal) {
		return fmt.Errorf("%w: %s", consensus.ErrRefused, refusal.Message)
	}
	return nil
}

// Leave removes this node from its cluster and returns a message for the operator. The node first
// finishes its notifications, so that no receiver is notified twice, and transfers leadership.
// Leave returns ErrNotMember or an error of Remove. After an error, the node remains a
// member.
func (m *Manager) Leave(ctx context.Context, force bool) (message string, err error) {
	if err := m.checkLeave(force); err != nil {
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
			return "", fmt.Errorf("transfer leadership: %w", err)
		}
	}
	return m.Remove(ctx, m.self, force)
}

// awaitDrained waits, for at most drainTimeout, until this node holds no claims and has no overlays
// to merge.
func (m *Manager) awaitDrained(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	for hasClaim(m.opts.Machine.View(), m.self) || m.opts.PendingOverlays() > 0 {
		if !loop.Sleep(ctx, consensus.QuorumInterval) {
			return
		}
	}
}

// hasClaim reports whether the given node holds a claim.
func hasClaim(v *fsm.View, id model.NodeID) bool {
	for e := range v.Claims() {
		if e.Claim != nil && e.Claim.Node == id {
			return true
		}
	}
	return false
}
