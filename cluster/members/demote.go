package members

import (
	"context"
	"slices"

	"tocsin/cluster/consensus"
	"tocsin/dispatcher/loop"
	"tocsin/fsm/model"
)

// A voter that stops gives up its vote if the number of voters is even. The remaining voters need one
// vote less for a quorum, so they keep it whenever the old set would have.
// One of two nodes thus has a quorum with which to admit the other's replacement, and a Deployment that
// starts new pods first does not collect dead voters.
//
// The node stays a member, because it cannot know whether it will return with its data. If it does,
// it is promoted like any non-voter, and needs no admission.

// demoteStopping demotes a voter that has announced its shutdown, if that lowers the quorum. A leader
// that is stopping leaves this to its successor.
func (a *autopilot) demoteStopping(ctx context.Context) {
	cfg := a.term.Configuration()
	if !demotesOnShutdown(cfg) || a.m.peers.IsDraining() {
		return
	}
	voters := cfg.Voters()
	i := slices.IndexFunc(voters, a.m.peers.HasAnnouncedShutdown)
	if i < 0 {
		return
	}
	a.m.changeMu.Lock()
	defer a.m.changeMu.Unlock()
	if a.hasChanged(cfg) {
		return
	}
	if err := a.term.Demote(ctx, voters[i]); err != nil {
		if ctx.Err() == nil {
			a.m.log.Warn("Failed to demote stopping voter", "node", voters[i], "err", err)
		}
		return
	}
	a.m.log.Info("Demoted stopping voter", "node", voters[i])
}

// demotesOnShutdown reports whether a voter that stops now should give up its vote.
func demotesOnShutdown(cfg consensus.Configuration) bool {
	return len(cfg.Voters())%2 == 0
}

// awaitDemotion keeps this stopping node running until the leader has demoted it, or ctx ends. It
// returns at once if no demotion is to be expected.
func (m *Manager) awaitDemotion(ctx context.Context) {
	for m.expectsDemotion() {
		m.raft.HandOver(ctx)
		m.peers.AnnounceShutdown(ctx) // the new leader may have joined since the last announcement
		if !loop.Sleep(ctx, consensus.QuorumInterval) {
			return
		}
	}
}

// expectsDemotion reports whether this node should give up its vote, and another voter stays to lead.
func (m *Manager) expectsDemotion() bool {
	cfg, _ := m.raft.Configuration()
	if !cfg.IsVoter(m.self) || !demotesOnShutdown(cfg) || !m.hasRecentQuorum() {
		return false
	}
	return slices.ContainsFunc(cfg.Voters(), func(id model.NodeID) bool { return id != m.self && m.isPromotable(id) })
}

// AwaitsVote reports whether this node is a member without a vote that may soon get one. That is not
// so for a demoted pod that restarts alone: the voters may be started only after this pod is ready.
func (m *Manager) AwaitsVote() bool {
	cfg, _ := m.raft.Configuration()
	hasFoundCluster := m.raft.HasQuorum() || m.hadQuorum.Load() || m.SeesCluster()
	return cfg.Has(m.self) && !cfg.IsVoter(m.self) && hasFoundCluster
}
