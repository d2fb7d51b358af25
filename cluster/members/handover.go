package members

import (
	"context"
	"slices"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
	"tocsin/dispatcher/loop"
)

// HandOver transfers leadership before this node stops, so that the other nodes need not wait for
// an election timeout. It blocks for at most five seconds, or for at most 20 seconds if automatic
// recovery is enabled.
func (m *Manager) HandOver(ctx context.Context) {
	m.peers.AnnounceShutdown(ctx)
	if m.opts.AutoRecover {
		m.awaitReplacement(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	m.awaitNextVoters(ctx)
	m.raft.HandOver(ctx)
	m.awaitDemotion(ctx)
}

const (
	handOverTimeout = 4 * time.Second
	// replacementTimeout leaves time to stop within Kubernetes' default grace period of 30 seconds.
	replacementTimeout = 15 * time.Second
)

// awaitReplacement keeps this node in the quorum until the node that stopped before it is back or
// has been replaced. A rolling update whose readiness probe is not /-/ready does not wait for that,
// and would otherwise delete every copy of the state.
func (m *Manager) awaitReplacement(ctx context.Context) {
	if !m.isNeededForReplacement() {
		return
	}
	m.log.Info("Delaying shutdown until a missing voter is back or replaced", "timeout", replacementTimeout)
	ctx, cancel := context.WithTimeout(ctx, replacementTimeout)
	defer cancel()
	for loop.Sleep(ctx, consensus.QuorumInterval) {
		if !m.isNeededForReplacement() {
			return
		}
	}
}

// isNeededForReplacement reports whether the quorum depends on this node, but may soon do without
// it. It returns false if another voter is stopping too, as when the whole cluster shuts down.
func (m *Manager) isNeededForReplacement() bool {
	cfg, _ := m.raft.Configuration()
	voters, remaining := m.countRemainingVoters()
	if remaining > voters/2 || !cfg.IsVoter(m.self) || !m.hasRecentQuorum() || m.peers.Gossip() == nil {
		return false
	}
	expected := false
	for _, s := range cfg.Servers {
		if s.ID == m.self {
			continue
		}
		peer, _ := m.peers.Member(s.ID)
		// A node that has left gossip still counts as alive for a few seconds after its last probe.
		inGossip, _ := m.peers.Gossip().Member(s.ID)
		draining := m.peers.HasAnnouncedShutdown(s.ID)
		stopping := draining && peer.Alive && inGossip.Alive
		switch {
		case stopping && s.Voter:
			return false
		case stopping:
		case s.Voter:
			expected = expected || draining || !peer.Alive
		default: // it is new, or has given up its vote and stopped
			expected = expected || draining || m.isPromotable(s.ID)
		}
	}
	return expected
}

// hasRecentQuorum reports whether this node has a quorum, or is only waiting for an election.
func (m *Manager) hasRecentQuorum() bool {
	return m.raft.WithoutQuorumFor() < 3*m.opts.ElectionTimeout
}

// awaitNextVoters waits until recently added nodes are promoted. It waits only if the other voters
// would have no quorum once this node stops.
func (m *Manager) awaitNextVoters(ctx context.Context) {
	for m.raft.IsLeader() {
		cfg, _ := m.raft.Configuration()
		if voters, remaining := m.countRemainingVoters(); remaining > voters/2 {
			return
		}
		if !slices.ContainsFunc(cfg.Servers, func(s consensus.Server) bool { return !s.Voter && m.isPromotable(s.ID) }) {
			return
		}
		if !loop.Sleep(ctx, consensus.QuorumInterval/2) {
			return
		}
	}
}

// countRemainingVoters returns the number of voters, and how many of them stay alive when this node
// stops.
func (m *Manager) countRemainingVoters() (voters, remaining int) {
	for _, id := range m.raft.Voters() {
		voters++
		if peer, ok := m.peers.Member(id); id != m.self && ok && peer.Alive && !peer.Meta.Has(gossip.FlagDraining) {
			remaining++
		}
	}
	return voters, remaining
}

// WarnQuorumLost logs a warning if stopping this node leaves the other nodes without a quorum. It
// logs nothing if all nodes stop together.
func (m *Manager) WarnQuorumLost() {
	if voters, remaining := m.countRemainingVoters(); remaining > 0 && remaining <= voters/2 {
		m.log.Warn("Remaining nodes have no quorum; they still send notifications, but the configuration cannot be changed",
			"voters", voters, "remaining", remaining)
	}
}
