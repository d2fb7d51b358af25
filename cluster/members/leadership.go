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

// duties are the changes that the leader makes by itself. One goroutine runs them in turn, each with a
// timeout. Requests of operators and new nodes run in between: see membership.turn.
type duties struct {
	m    *Manager
	term *consensus.Term

	// checks counts how often a node without a vote has shown in a row that it has caught up.
	checks map[model.NodeID]int
	// absent is since when members with the name of a new one do not answer.
	absent map[model.NodeID]time.Time
	// gone is since when each dead member has been dead.
	gone map[model.NodeID]time.Time
	// better is since when another voter reaches more of the others than this node.
	better time.Time
}

// Lead runs the duties until the term ends.
func (m *Manager) Lead(t *consensus.Term) {
	l := duties{
		m: m, term: t,
		checks: make(map[model.NodeID]int), absent: make(map[model.NodeID]time.Time), gone: make(map[model.NodeID]time.Time),
	}
	m.settleRemovals(t.Context(), t)
	began := time.Now()
	due := []struct {
		after, every time.Duration
		do           func(ctx context.Context)
		next         time.Time
	}{
		{every: promoteInterval, do: l.promoteNext},
		{every: versionsInterval, do: l.raiseVersion},
		{every: balanceInterval, do: l.balance, after: balanceDelay},
		{every: balanceInterval, do: l.resignIfOutvoted},
		{every: cleanupInterval, do: l.cleanUp, after: cleanupInterval},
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
		k := memberVersion{id: s.ID}
		if r, ok := view.Node(k.id); ok {
			k.name, k.version, k.commands = r.Name, r.Version, r.Commands
		}
		if peer, ok := m.peers.Member(k.id); ok && peer.Alive && peer.Commands > 0 {
			k.name, k.version, k.commands = peer.Name, peer.Version, peer.Commands
		}
		if k.commands == 0 { // gossip has not met it yet, or takes it for dead
			k.commands = m.census.answerOf(k.id).Commands
		}
		if k.id == m.self {
			k.name, k.version, k.commands = m.opts.Name, m.opts.Version, m.opts.Machine.Knows()
		}
		out = append(out, k)
	}
	return out
}

// commonVersion is the newest command version that all members know, 0 if that of
// one is not known.
func (m *Manager) commonVersion() uint32 {
	common := m.opts.Machine.Knows()
	for _, k := range m.memberVersions() {
		common = min(common, k.commands)
	}
	return common
}

// raiseVersion raises the cluster's command version when all members know a newer one.
func (l *duties) raiseVersion(ctx context.Context) {
	// No member may join between the check and the proposal.
	l.m.turn.Lock()
	defer l.m.turn.Unlock()
	have, common := l.m.opts.Machine.View().MinVersion(), l.m.commonVersion()
	if common <= have {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	if _, err := l.term.Propose(ctx, command.SetMinVersion{Version: common}); err != nil {
		if l.term.Context().Err() == nil {
			l.m.log.Warn("raising the cluster's command version failed; it will be tried again", "err", err)
		}
		return
	}
	if have > 0 {
		l.m.log.Info("every node of the cluster knows the newer commands: they are used from now on", "from", have, "to", common)
	}
}

// A leader hands over before it stops, so that the other nodes need no election timeout.

// HandOver has another node lead before this one stops.
func (m *Manager) HandOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	m.awaitNextVoters(ctx)
	m.raft.HandOver(ctx)
}

// handOverTime is the timeout of handOver.
const handOverTime = 4 * time.Second

// awaitNextVoters waits until recently added nodes have their votes, if the remaining voters would have
// no quorum otherwise.
func (m *Manager) awaitNextVoters(ctx context.Context) {
	for m.raft.Leads() {
		cfg, _ := m.raft.Configuration()
		if voters, stay := m.votersLeft(); stay > voters/2 {
			return
		}
		if !slices.ContainsFunc(cfg.Servers, func(s consensus.Server) bool { return !s.Voter && m.wantsVote(s.ID) }) {
			return
		}
		if !clock.Sleep(ctx, consensus.QuorumInterval/2) {
			return
		}
	}
}

// votersLeft is how many voters there are, and how many are alive when this node has stopped.
func (m *Manager) votersLeft() (voters, stay int) {
	for _, id := range m.raft.Voters() {
		voters++
		if peer, ok := m.peers.Member(id); id != m.self && ok && peer.Alive && !peer.Is(gossip.FlagDraining) {
			stay++
		}
	}
	return voters, stay
}

// WarnQuorumLost logs that the remaining nodes have no quorum. If all stop at the same time, as on one
// machine, it logs nothing.
func (m *Manager) WarnQuorumLost() {
	if voters, stay := m.votersLeft(); stay > 0 && stay <= voters/2 {
		m.log.Warn("the nodes that stay behind have no quorum until this one or another is back: they page, but silences last an hour at most, and the configuration cannot be changed",
			"voters", voters, "staying", stay)
	}
}

// A network may be broken between two nodes only, or in one direction only. If the leader
// cannot reach a follower, that follower has no quorum although it reaches all other nodes.
// So a leader hands over to a voter that reaches more voters than it does.
const (
	balanceInterval = time.Second
	// balanceAfter is how long another voter must have reached more: longer than a restart of
	// the unreachable node takes, shorter than --cluster.peer-timeout.
	balanceAfter = 3 * time.Second
	// balancePause is the least time between two handovers for this reason.
	balancePause = 30 * time.Second
	// balanceDelay is for how long a new leader does not know yet which nodes it reaches: as long as a
	// probe is valid, because a node that does not answer may not have been probed yet.
	balanceDelay = peers.ProbeValidFor
	// balanceTime bounds one handover.
	balanceTime = 4 * time.Second
)

// balance transfers leadership to a voter that reaches more voters than this node, if there is one.
func (l *duties) balance(ctx context.Context) {
	better := l.m.peers.BetterPlaced()
	if better == "" || l.m.opts.IsOutvoted(better) {
		l.better = time.Time{}
		return
	}
	if l.better.IsZero() {
		l.better = time.Now()
	}
	if time.Since(l.better) < balanceAfter || !l.mayBalance() {
		return
	}
	l.m.log.Warn("this node does not reach all voters; one that reaches more is to lead", "node", better)
	ctx, cancel := context.WithTimeout(ctx, balanceTime)
	defer cancel()
	if err := l.term.Transfer(ctx, better); err != nil && l.term.Context().Err() == nil {
		l.m.log.Warn("another node could not be made leader", "node", better, "err", err)
	}
}

// mayBalance reports whether the last such handover is long enough ago, and records a new one.
func (l *duties) mayBalance() bool {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	if !l.m.balanced.IsZero() && time.Since(l.m.balanced) < balancePause {
		return false
	}
	l.m.balanced = time.Now()
	return true
}

// resignIfOutvoted transfers leadership if this node's state differs from the majority's. A leader's
// state decides the results of writes, and reaches other nodes in snapshots.
func (l *duties) resignIfOutvoted(ctx context.Context) {
	if !l.m.opts.IsOutvoted(l.m.self) || !l.mayBalance() {
		return
	}
	l.m.log.Warn("Transferring leadership because this node's state differs from the majority's")
	ctx, cancel := context.WithTimeout(ctx, balanceTime)
	defer cancel()
	if err := l.term.Transfer(ctx, ""); err != nil && l.term.Context().Err() == nil {
		l.m.log.Warn("Failed to transfer leadership", "err", err)
	}
}
