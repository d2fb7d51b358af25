package peers

import (
	"time"

	"tocsin/cluster/clock"
	"tocsin/fsm/model"
)

const (
	// clockSettleTimeout limits how long a starting node waits for the other nodes' clocks.
	clockSettleTimeout = 2 * time.Second
	// A skew above minLoggedSkew is logged every skewLogInterval while it lasts.
	minLoggedSkew   = time.Second
	skewLogInterval = 10 * time.Minute
)

// ClockSettled returns a channel that is closed once the other nodes' clocks have been sampled, or
// at the latest two seconds after Run began. Before that, the node cannot tell whether this
// machine's clock is wrong.
func (ps *Peers) ClockSettled() <-chan struct{} { return ps.clockSettled }

// compareClocks compares the voters' clocks or, if this node has no cluster, the clocks of all
// nodes that it sees.
func (ps *Peers) compareClocks() clock.Verdict {
	voters := ps.opts.Raft.Voters()
	isVoter := make(map[model.NodeID]bool, len(voters))
	for _, id := range voters {
		isVoter[id] = true
	}
	return ps.opts.Clock.Judge(len(voters), func(id model.NodeID) bool { return len(voters) == 0 || isVoter[id] })
}

// skewLog logs when this machine's clock goes wrong, and when it recovers.
type skewLog struct {
	warned    bool
	corrected bool
	loggedAt  time.Time
}

func (l *skewLog) observe(ps *Peers, v clock.Verdict) {
	s := ps.opts.Clock.Status()
	if v.Belief.Corrected != l.corrected {
		l.corrected, l.loggedAt = v.Belief.Corrected, time.Time{}
		if !v.Belief.Corrected {
			ps.log.Info("Local clock agrees with the other nodes; using it again")
		}
	}
	isSkewed, clocks := s.Skew.Abs() > minLoggedSkew, s.Clocks
	if clocks == 2 && !v.Belief.Corrected {
		for _, p := range s.Peers {
			isSkewed = isSkewed || p.Offset.Abs() > minLoggedSkew
		}
	}
	if !isSkewed {
		if l.warned {
			ps.log.Info("Local clock is correct again")
		}
		l.warned, l.loggedAt = false, time.Time{}
		return
	}
	if !l.loggedAt.IsZero() && time.Since(l.loggedAt) < skewLogInterval {
		return
	}
	l.warned, l.loggedAt = true, time.Now()
	l.warn(ps, v, s)
}

func (l *skewLog) warn(ps *Peers, v clock.Verdict, s clock.Status) {
	switch {
	case v.Belief.Corrected:
		ps.log.Warn("Local clock disagrees with most nodes; using their time instead. Check NTP",
			"ahead_by", s.Skew.Round(time.Millisecond), "clocks", s.Clocks)
	case s.Clocks == 2:
		for id, p := range s.Peers {
			ps.log.Warn("Clocks of two nodes differ, and there is no third node to decide which is right",
				"node", id, "node_ahead_by", p.Offset.Round(time.Millisecond))
		}
	default:
		ps.log.Warn("Local clock is skewed relative to most nodes. Check NTP",
			"ahead_by", s.Skew.Round(time.Millisecond), "clocks", s.Clocks)
	}
}
