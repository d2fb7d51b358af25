package members

import (
	"context"
	"slices"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/fsm/model"
)

// autopilot makes the leader's automatic membership changes during one term. A single goroutine
// runs its tasks one after another. Manager.changeMu serializes the tasks with the requests of
// operators and joining nodes.
type autopilot struct {
	m    *Manager
	term *consensus.Term

	// caughtUpCount counts the consecutive checks in which each non-voter was caught up.
	caughtUpCount map[model.NodeID]int
	// unreachableSince records when each member stopped responding. It tracks only members that
	// a new node may replace.
	unreachableSince map[model.NodeID]time.Time
	// hasReplacedVoter holds the new nodes that have taken a voter's place. Each takes at most one.
	hasReplacedVoter map[model.NodeID]bool
	// scaledDownSince is when the dead members were first found to be scaled away, or zero.
	scaledDownSince time.Time
	// betterLeaderSince is when another voter became better connected than this node, meaning that
	// it reaches more voters.
	betterLeaderSince time.Time
}

// RunAutopilot runs the leader's periodic tasks until the term ends: it promotes, demotes, replaces
// and removes members, raises the command version, and transfers leadership to a better suited voter.
func (m *Manager) RunAutopilot(t *consensus.Term) {
	a := autopilot{
		m: m, term: t,
		caughtUpCount: make(map[model.NodeID]int), unreachableSince: make(map[model.NodeID]time.Time),
		hasReplacedVoter: make(map[model.NodeID]bool),
	}
	m.recordPendingRemovals(t.Context(), t)
	startedAt := time.Now()
	tasks := []struct {
		initialDelay, interval time.Duration
		run                    func(ctx context.Context)
		next                   time.Time
	}{
		{interval: promoteInterval, run: a.promoteNext},
		{interval: promoteInterval, run: a.demoteStopping},
		{interval: versionsInterval, run: a.raiseVersion},
		{interval: rebalanceInterval, run: a.rebalance, initialDelay: firstRebalanceDelay},
		{interval: rebalanceInterval, run: a.resignIfOutvoted},
		{interval: scaleDownInterval, run: a.removeScaledAway},
	}
	for m.raft.Pause(t.Context(), promoteInterval) {
		for i := range tasks {
			task := &tasks[i]
			if now := time.Now(); now.Sub(startedAt) >= task.initialDelay && !now.Before(task.next) {
				task.next = now.Add(task.interval)
				task.run(t.Context())
			}
		}
	}
}

// changeTimeout limits each change that the autopilot makes.
const changeTimeout = 5 * time.Second

// hasChanged reports whether the current members differ from cfg. The autopilot probes nodes
// without holding changeMu, so the members may change meanwhile. It must therefore call hasChanged
// after taking the lock.
func (a *autopilot) hasChanged(cfg consensus.Configuration) bool {
	return !slices.Equal(cfg.Servers, a.term.Configuration().Servers)
}
