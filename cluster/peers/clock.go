package peers

import (
	"time"

	"tocsin/cluster/clock"
	"tocsin/fsm/model"
)

// The times of the clocks.
const (
	// clockSettleTimeout bounds how long a starting node waits for the others' clocks.
	clockSettleTimeout = 2 * time.Second
	// minLoggedSkew is the smallest skew that is logged, skewLoggedEvery how often while it lasts.
	minLoggedSkew   = time.Second
	skewLogInterval = 10 * time.Minute
)

// ClockSettled is closed when the other nodes' clocks have been asked once, as
// far as there are any, or two seconds after Run has begun. Before that this
// machine's clock may be wrong without this node's knowing it.
func (ps *Peers) ClockSettled() <-chan struct{} { return ps.clockSettled }

// compareClocks compares the voters' clocks; a node that is in no cluster yet
// compares those of all that it sees.
func (ps *Peers) compareClocks() clock.Verdict {
	voters := ps.opts.Raft.Voters()
	isVoter := make(map[model.NodeID]bool, len(voters))
	for _, id := range voters {
		isVoter[id] = true
	}
	return ps.opts.Clock.Judge(len(voters), func(id model.NodeID) bool { return len(voters) == 0 || isVoter[id] })
}

// skewLog says when this machine's clock is off, and when it is not any more.
type skewLog struct {
	warned    bool
	corrected bool
	at        time.Time
}

func (l *skewLog) observe(ps *Peers, v clock.Verdict) {
	s := ps.opts.Clock.Standing()
	if v.Corrected != l.corrected {
		l.corrected, l.at = v.Corrected, time.Time{}
		if !v.Corrected {
			ps.log.Info("this machine's clock agrees with the other nodes' again and counts from now on")
		}
	}
	off, clocks := s.Skew.Abs() > minLoggedSkew, s.Clocks
	if clocks == 2 && !v.Corrected {
		for _, p := range s.Peers {
			off = off || p.Offset.Abs() > minLoggedSkew
		}
	}
	if !off {
		if l.warned {
			ps.log.Info("this machine's clock is right again")
		}
		l.warned, l.at = false, time.Time{}
		return
	}
	if !l.at.IsZero() && time.Since(l.at) < skewLogInterval {
		return
	}
	l.warned, l.at = true, time.Now()
	l.warn(ps, v, s)
}

func (l *skewLog) warn(ps *Peers, v clock.Verdict, s clock.Standing) {
	switch {
	case v.Corrected:
		ps.log.Warn("this machine's clock is wrong by what most nodes' clocks say; this node goes by theirs. Set it, and see why it is not kept right (NTP)",
			"ahead_by", s.Skew.Round(time.Millisecond), "clocks", s.Clocks)
	case s.Clocks == 2:
		for id, p := range s.Peers {
			ps.log.Warn("this node's clock and another's differ, and there is no third to say which is right",
				"node", id, "it_is_ahead_by", p.Offset.Round(time.Millisecond))
		}
	default:
		ps.log.Warn("this machine's clock is off by what most nodes' clocks say; see why it is not kept right (NTP)",
			"ahead_by", s.Skew.Round(time.Millisecond), "clocks", s.Clocks)
	}
}
