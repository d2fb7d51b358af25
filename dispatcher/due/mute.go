package due

import (
	"slices"
	"time"

	"github.com/prometheus/alertmanager/timeinterval"

	"tocsin/dispatcher/route"
)

// MuteReason is the reason why an alert is muted.
type MuteReason uint8

// The reasons, in the order in which they are checked.
const (
	NotMuted MuteReason = iota
	Inhibited
	OutsideActiveInterval
	InMuteInterval
	Silenced
)

// String returns the reason label of alertmanager_notifications_suppressed_total.
func (m MuteReason) String() string {
	switch m {
	case Inhibited:
		return "inhibition"
	case OutsideActiveInterval:
		return "active_time_interval"
	case InMuteInterval:
		return "mute_time_interval"
	case Silenced:
		return "silence"
	default:
		return "none"
	}
}

// MutingIntervals returns the reason why time intervals mute the groups of r at the given time, and
// the names of those intervals.
func MutingIntervals(intervals *timeinterval.Intervener, r *route.Route, at time.Time) (reason MuteReason, by []string) {
	if len(r.ActiveTimeIntervals) > 0 && len(containing(intervals, r.ActiveTimeIntervals, at)) == 0 {
		return OutsideActiveInterval, r.ActiveTimeIntervals
	}
	if by := containing(intervals, r.MuteTimeIntervals, at); len(by) > 0 {
		return InMuteInterval, by
	}
	return NotMuted, nil
}

// containing returns those of the named intervals that contain the given time.
func containing(intervals *timeinterval.Intervener, names []string, at time.Time) []string {
	if len(names) == 0 {
		return nil
	}
	_, by, _ := intervals.Mutes(names, at) // fails only for an unknown name, and a valid configuration has none
	return slices.Compact(by)              // Mutes repeats a name for each entry that matches
}
