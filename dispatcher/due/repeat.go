package due

import (
	"time"

	"tocsin/dispatcher/route"
)

// TickAfter returns the time from one tick of a group of r to its first regular tick that is more than d later.
func TickAfter(r *route.Route, d time.Duration) time.Duration {
	return d.Truncate(r.GroupInterval) + r.GroupInterval
}

// RepeatPeriod returns the time between two repeats of a group of r. It always exceeds the repeat interval,
// because NeedsUpdate repeats at the first tick at which the last message is older than that.
func RepeatPeriod(r *route.Route) time.Duration { return TickAfter(r, r.RepeatInterval) }
