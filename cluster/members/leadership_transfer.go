package members

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/peers"
	"tocsin/cluster/transport"
	"tocsin/dispatcher/loop"
	"tocsin/fsm/model"
)

// A link may be broken between just two nodes, or in just one direction. If the leader cannot reach
// a follower, that follower has no quorum, even if it reaches all other nodes. The leader therefore
// transfers leadership to a better connected voter: one that reaches more voters than the leader
// does.
const (
	rebalanceInterval = time.Second
	// rebalanceDelay is how long the other voter must have been better connected. It is long enough
	// that a node's restart causes no transfer, but shorter than --cluster.peer-timeout.
	rebalanceDelay = 3 * time.Second
	// minTransferInterval is the minimum time between two transfers by the autopilot.
	minTransferInterval = 30 * time.Second
	// firstRebalanceDelay gives a new leader time to probe all nodes.
	firstRebalanceDelay = peers.ProbeTTL
	// rebalanceTimeout limits one transfer.
	rebalanceTimeout = 4 * time.Second
)

// rebalance transfers leadership to a voter that reaches more voters than this node, if there is one.
func (a *autopilot) rebalance(ctx context.Context) {
	betterLeader := a.m.peers.BetterLeader()
	if betterLeader == "" || a.m.opts.IsOutvoted(betterLeader) {
		a.betterLeaderSince = time.Time{}
		return
	}
	if a.betterLeaderSince.IsZero() {
		a.betterLeaderSince = time.Now()
	}
	if time.Since(a.betterLeaderSince) < rebalanceDelay || !a.allowTransfer() {
		return
	}
	a.m.log.Warn("Transferring leadership to a node that reaches more voters", "node", betterLeader)
	ctx, cancel := context.WithTimeout(ctx, rebalanceTimeout)
	defer cancel()
	if err := a.term.Transfer(ctx, betterLeader); err != nil && a.term.Context().Err() == nil {
		a.m.log.Warn("Failed to transfer leadership", "node", betterLeader, "err", err)
	}
}

// allowTransfer reports whether minTransferInterval has passed since the last transfer. If so, it
// restarts the interval.
func (a *autopilot) allowTransfer() bool {
	a.m.mu.Lock()
	defer a.m.mu.Unlock()
	if !a.m.lastRebalance.IsZero() && time.Since(a.m.lastRebalance) < minTransferInterval {
		return false
	}
	a.m.lastRebalance = time.Now()
	return true
}

// resignIfOutvoted transfers leadership if this node's state differs from the majority's. Such a
// node must not lead, because the leader's state decides the results of writes and is copied to
// other nodes in snapshots.
func (a *autopilot) resignIfOutvoted(ctx context.Context) {
	if !a.m.opts.IsOutvoted(a.m.self) || !a.allowTransfer() {
		return
	}
	a.m.log.Warn("Transferring leadership because this node's state differs from the majority's")
	ctx, cancel := context.WithTimeout(ctx, rebalanceTimeout)
	defer cancel()
	if err := a.term.Transfer(ctx, ""); err != nil && a.term.Context().Err() == nil {
		a.m.log.Warn("Failed to transfer leadership", "err", err)
	}
}

// TransferLeadership makes target the leader. If target is empty, the current leader chooses its
// successor. TransferLeadership retries if the old leader is elected again, and returns once this
// node knows the new leader.
//
// It returns consensus.ErrUnknownPeer if target is not a voter, consensus.ErrRefused if the leader
// refuses, and a *consensus.NoQuorumError if no new leader is known within five seconds.
func (m *Manager) TransferLeadership(ctx context.Context, target model.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	oldLeader, _ := m.raft.Leader()
	for {
		if cfg, raftRunning := m.raft.Configuration(); raftRunning && target != "" && !cfg.IsVoter(target) {
			return fmt.Errorf("transfer leadership to %s: %w", target, consensus.ErrUnknownPeer)
		}
		if _, err := m.raft.CallLeader(ctx, transport.RouteTransfer, []byte(target), m.handleTransfer); err != nil {
			return err
		}
		for end := time.Now().Add(2 * m.opts.ElectionTimeout); time.Now().Before(end); {
			leader, _ := m.raft.Leader()
			if leader != "" && (target == "" && leader != oldLeader || leader == target) && m.peers.Quorum().Held {
				return nil
			}
			if !loop.Sleep(ctx, transferPollInterval) {
				return m.raft.NoQuorum(errors.New("leadership was transferred, but the new leader has not contacted this node yet"))
			}
		}
	}
}

const (
	transferTimeout      = 5 * time.Second
	transferPollInterval = 20 * time.Millisecond
)

func (m *Manager) handleTransfer(ctx context.Context, t *consensus.Term, body []byte) ([]byte, error) {
	if target := model.NodeID(body); target != m.self {
		return nil, t.Transfer(ctx, target)
	}
	return nil, nil // this node is already the leader
}
