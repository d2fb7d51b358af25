package members

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
	"tocsin/cluster/peers"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// A leader hands over before it stops, so that the other nodes need no election timeout.

// HandOver has another node lead before this one stops.
func (m *Manager) HandOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	m.awaitNextVoters(ctx)
	m.raft.HandOver(ctx)
}

// handOverTimeout is the timeout of handOver.
const handOverTimeout = 4 * time.Second

// awaitNextVoters waits until recently added nodes have their votes, if the remaining voters would have
// no quorum otherwise.
func (m *Manager) awaitNextVoters(ctx context.Context) {
	for m.raft.IsLeader() {
		cfg, _ := m.raft.Configuration()
		if voters, remaining := m.countRemainingVoters(); remaining > voters/2 {
			return
		}
		if !slices.ContainsFunc(cfg.Servers, func(s consensus.Server) bool { return !s.Voter && m.isPromotable(s.ID) }) {
			return
		}
		if !clock.Sleep(ctx, consensus.QuorumInterval/2) {
			return
		}
	}
}

// countRemainingVoters is how many voters there are, and how many are alive when this node has stopped.
func (m *Manager) countRemainingVoters() (voters, remaining int) {
	for _, id := range m.raft.Voters() {
		voters++
		if peer, ok := m.peers.Member(id); id != m.self && ok && peer.Alive && !peer.Meta.Has(gossip.FlagDraining) {
			remaining++
		}
	}
	return voters, remaining
}

// WarnQuorumLost logs that the remaining nodes have no quorum. If all stop at the same time, as on one
// machine, it logs nothing.
func (m *Manager) WarnQuorumLost() {
	if voters, remaining := m.countRemainingVoters(); remaining > 0 && remaining <= voters/2 {
		m.log.Warn("the nodes that stay behind have no quorum until this one or another is back: they page, but silences last an hour at most, and the configuration cannot be changed",
			"voters", voters, "staying", remaining)
	}
}

// A network may be broken between two nodes only, or in one direction only. If the leader
// cannot reach a follower, that follower has no quorum although it reaches all other nodes.
// So a leader hands over to a voter that reaches more voters than it does.
const (
	rebalanceInterval = time.Second
	// rebalanceDelay is how long another voter must have reached more: longer than a restart of
	// the unreachable node takes, shorter than --cluster.peer-timeout.
	rebalanceDelay = 3 * time.Second
	// minTransferInterval is the least time between two handovers for this reason.
	minTransferInterval = 30 * time.Second
	// firstRebalanceDelay is for how long a new leader does not know yet which nodes it reaches: as long as a
	// probe is valid, because a node that does not answer may not have been probed yet.
	firstRebalanceDelay = peers.ProbeTTL
	// rebalanceTimeout bounds one handover.
	rebalanceTimeout = 4 * time.Second
)

// rebalance transfers leadership to a voter that reaches more voters than this node, if there is one.
func (a *autopilot) rebalance(ctx context.Context) {
	better := a.m.peers.BetterLeader()
	if better == "" || a.m.opts.IsOutvoted(better) {
		a.betterLeaderSince = time.Time{}
		return
	}
	if a.betterLeaderSince.IsZero() {
		a.betterLeaderSince = time.Now()
	}
	if time.Since(a.betterLeaderSince) < rebalanceDelay || !a.allowTransfer() {
		return
	}
	a.m.log.Warn("this node does not reach all voters; one that reaches more is to lead", "node", better)
	ctx, cancel := context.WithTimeout(ctx, rebalanceTimeout)
	defer cancel()
	if err := a.term.Transfer(ctx, better); err != nil && a.term.Context().Err() == nil {
		a.m.log.Warn("another node could not be made leader", "node", better, "err", err)
	}
}

// allowTransfer reports whether the last such handover is long enough ago, and records a new one.
func (a *autopilot) allowTransfer() bool {
	a.m.mu.Lock()
	defer a.m.mu.Unlock()
	if !a.m.lastRebalance.IsZero() && time.Since(a.m.lastRebalance) < minTransferInterval {
		return false
	}
	a.m.lastRebalance = time.Now()
	return true
}

// resignIfOutvoted transfers leadership if this node's state differs from the majority's. A leader's
// state decides the results of writes, and reaches other nodes in snapshots.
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

// TransferLeadership makes another voter lead; to = "" leaves the choice to the
// leader. It returns when this node knows the new leader, and tries again where
// the old one is elected once more. Errors: *consensus.NoQuorumError, consensus.ErrUnknownPeer,
// consensus.ErrRefused.
func (m *Manager) TransferLeadership(ctx context.Context, to model.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	old, _ := m.raft.Leader()
	for {
		if cfg, up := m.raft.Configuration(); up && to != "" && !cfg.IsVoter(to) {
			return fmt.Errorf("transfer leadership to %s: %w", to, consensus.ErrUnknownPeer)
		}
		if _, err := m.raft.CallLeader(ctx, transport.KindTransfer, []byte(to), m.handleTransfer); err != nil {
			return err
		}
		for end := time.Now().Add(2 * m.opts.ElectionTimeout); time.Now().Before(end); {
			now, _ := m.raft.Leader()
			if now != "" && (to == "" && now != old || now == to) && m.peers.Quorum().Held {
				return nil
			}
			if !clock.Sleep(ctx, transferPollInterval) {
				return m.raft.NoQuorum(errors.New("leadership was handed over, but the new leader was not heard of yet"))
			}
		}
	}
}

// transferTimeout is the timeout of a leadership transfer; transferLook is how often its result is
// polled.
const (
	transferTimeout      = 5 * time.Second
	transferPollInterval = 20 * time.Millisecond
)

func (m *Manager) handleTransfer(ctx context.Context, t *consensus.Term, body []byte) ([]byte, error) {
	if to := model.NodeID(body); to != m.self {
		return nil, t.Transfer(ctx, to)
	}
	return nil, nil // it leads already
}
