package members

import (
	"context"
	"slices"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
	"tocsin/cluster/peers"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// autopilot are the changes that the leader makes by itself. One goroutine runs them in turn, each with a
// timeout. Requests of operators and new nodes run in between: see membership.turn.
type autopilot struct {
	m    *Manager
	term *consensus.Term

	// caughtUpCount counts how often a node without a vote has shown in a row that it has caught up.
	caughtUpCount map[model.NodeID]int
	// unreachableSince is since when members with the name of a new one do not answer.
	unreachableSince map[model.NodeID]time.Time
	// deadSince is since when each dead member has been dead.
	deadSince map[model.NodeID]time.Time
	// betterLeaderSince is since when another voter reaches more of the others than this node.
	betterLeaderSince time.Time
}

// RunAutopilot runs the duties until the term ends.
func (m *Manager) RunAutopilot(t *consensus.Term) {
	a := autopilot{
		m: m, term: t,
		caughtUpCount: make(map[model.NodeID]int), unreachableSince: make(map[model.NodeID]time.Time), deadSince: make(map[model.NodeID]time.Time),
	}
	m.recordPendingRemovals(t.Context(), t)
	began := time.Now()
	due := []struct {
		after, every time.Duration
		do           func(ctx context.Context)
		next         time.Time
	}{
		{every: promoteInterval, do: a.promoteNext},
		{every: versionsInterval, do: a.raiseVersion},
		{every: rebalanceInterval, do: a.rebalance, after: firstRebalanceDelay},
		{every: rebalanceInterval, do: a.resignIfOutvoted},
		{every: cleanupInterval, do: a.cleanUp, after: cleanupInterval},
	}
	for clock.Sleep(t.Context(), promoteInterval) {
		for i := range due {
			d := &due[i]
			if now := time.Now(); now.Sub(began) >= d.after && !now.Before(d.next) {
				d.next = now.Add(d.every)
				d.do(t.Context())
			}
		}
	}
}

// The state holds the command version that all members know. Nothing newer is proposed, because a
// member must stop at an unknown command. The leader raises the version when the last member is
// upgraded.

// versionsInterval is how often the leader looks at what the members know.
const versionsInterval = 500 * time.Millisecond

// memberVersion is what a member can apply, as far as is known.
type memberVersion struct {
	id            model.NodeID
	name, version string
	commands      uint32 // 0 = not known
}

// memberVersions returns the version that each member reported last.
func (m *Manager) memberVersions() []memberVersion {
	cfg, _ := m.raft.Configuration()
	view := m.opts.Machine.View()
	var out []memberVersion
	for _, s := range cfg.Servers {
		v := memberVersion{id: s.ID}
		if r, ok := view.Node(v.id); ok {
			v.name, v.version, v.commands = r.Name, r.Version, r.Commands
		}
		if peer, ok := m.peers.Member(v.id); ok && peer.Alive && peer.Commands > 0 {
			v.name, v.version, v.commands = peer.Name, peer.Version, peer.Commands
		}
		if v.commands == 0 { // gossip has not met it yet, or takes it for dead
			v.commands = m.discovery.lastResponse(v.id).Commands
		}
		if v.id == m.self {
			v.name, v.version, v.commands = m.opts.Name, m.opts.Version, m.opts.Machine.Knows()
		}
		out = append(out, v)
	}
	return out
}

// commonVersion is the newest command version that all members know, 0 if that of
// one is not known.
func (m *Manager) commonVersion() uint32 {
	common := m.opts.Machine.Knows()
	for _, v := range m.memberVersions() {
		common = min(common, v.commands)
	}
	return common
}

// raiseVersion raises the cluster's command version when all members know a newer one.
func (a *autopilot) raiseVersion(ctx context.Context) {
	// No member may join between the check and the proposal.
	a.m.changeMu.Lock()
	defer a.m.changeMu.Unlock()
	have, common := a.m.opts.Machine.View().MinVersion(), a.m.commonVersion()
	if common <= have {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if _, err := a.term.Propose(ctx, command.SetMinVersion{Version: common}); err != nil {
		if a.term.Context().Err() == nil {
			a.m.log.Warn("raising the cluster's command version failed; it will be tried again", "err", err)
		}
		return
	}
	if have > 0 {
		a.m.log.Info("every node of the cluster knows the newer commands: they are used from now on", "from", have, "to", common)
	}
}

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
	for m.raft.Leads() {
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
		if peer, ok := m.peers.Member(id); id != m.self && ok && peer.Alive && !peer.Is(gossip.FlagDraining) {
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
