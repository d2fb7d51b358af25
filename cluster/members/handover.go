package members

import (
	"context"
	"slices"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
)

// HandOver transfers leadership before this node stops, so that the other nodes need not wait for
// an election timeout. It blocks for at most four seconds.
func (m *Manager) HandOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	m.awaitNextVoters(ctx)
	m.raft.HandOver(ctx)
}

const handOverTimeout = 4 * time.Second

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
		if !clock.Sleep(ctx, consensus.QuorumInterval/2) {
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
		m.log.Warn("Remaining nodes have no quorum; they still send notifications, but new silences last at most one hour and the configuration cannot be changed",
			"voters", voters, "remaining", remaining)
	}
}
