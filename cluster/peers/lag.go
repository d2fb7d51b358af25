package peers

import "time"

// lagTimeout is how long a member may take to apply what another has applied.
const lagTimeout = 10 * time.Second

// lag tracks whether a node keeps up with another. It measures time, because a few large entries can
// hold a node back for longer than thousands of small ones.
type lag struct {
	// target is the index that the node has been expected to reach since the given time.
	target uint64
	since  time.Time
	// seenAt is the time of the last observation.
	seenAt   time.Time
	isBehind bool
}

// observe returns the lag after a comparison of the node's applied index with the other node's.
func (l lag) observe(applied, other uint64, now time.Time) lag {
	isLate := now.Sub(l.since) > lagTimeout
	switch {
	case applied >= other || now.Sub(l.seenAt) > lagTimeout: // a node that was away gets time to catch up
		return lag{target: other, since: now, seenAt: now}
	case applied >= l.target:
		return lag{target: other, since: now, seenAt: now, isBehind: isLate}
	default:
		return lag{target: l.target, since: l.since, seenAt: now, isBehind: l.isBehind || isLate}
	}
}
