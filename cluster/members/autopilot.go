package members

import (
	"context"
	"slices"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/fsm/model"
)

// hasChanged reports whether the members differ from cfg. The duties probe nodes without holding
// m.turn, so they check this once they hold it.
func (a *autopilot) hasChanged(cfg consensus.Configuration) bool {
	return !slices.Equal(cfg.Servers, a.term.Configuration().Servers)
}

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

// changeTimeout bounds a change that the leader makes by itself.
const changeTimeout = 5 * time.Second
