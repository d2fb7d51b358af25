package health

import (
	"fmt"
	"time"

	prommodel "github.com/prometheus/common/model"
)

// pausedUntil returns the time at which this node's notification pause ends, or the zero time if it
// is not paused.
func (r *Reporter) pausedUntil() time.Time {
	delayEnd, pauseEnd := r.opts.Dispatcher.StartDelayEnd(), r.opts.Dispatcher.PausedUntil()
	if delayEnd.After(pauseEnd) {
		return delayEnd
	}
	return pauseEnd
}

// describePause explains why and until when notifications are paused, or returns "" if they are
// not.
func (r *Reporter) describePause() string {
	delayEnd, pauseEnd := r.opts.Dispatcher.StartDelayEnd(), r.opts.Dispatcher.PausedUntil()
	switch memberUntil := r.opts.Dispatcher.DefersToMemberUntil(); {
	case !delayEnd.IsZero() && !pauseEnd.After(delayEnd):
		return r.describeStartDelay(delayEnd)
	case !pauseEnd.IsZero():
		return fmt.Sprintf("This node sends no notifications until %s: it is waiting for a quorum. If there is none by then, it sends without one.", formatTime(pauseEnd))
	case !memberUntil.IsZero():
		return fmt.Sprintf("This node is not admitted yet and lacks the silences, so it leaves notifications to a member among its peers. "+
			"It will send from %s on, or sooner if no member responds.", formatTime(memberUntil))
	case r.opts.Dispatcher.DefersToPeers():
		return "This node has no quorum and leaves notifications to the other nodes, which have one. It will send if it can no longer reach them."
	default:
		return ""
	}
}

func (r *Reporter) describeStartDelay(until time.Time) string {
	return fmt.Sprintf("This node sends no notifications until %s, because of --dispatch.start-delay=%s.",
		formatTime(until), prommodel.Duration(r.opts.StartDelay))
}

// timeOnlyWindow is the distance from the current time within which formatTime omits the date.
const timeOnlyWindow = 12 * time.Hour

// formatTime formats t for use in a sentence.
func formatTime(t time.Time) string {
	if time.Until(t).Abs() > timeOnlyWindow {
		return t.UTC().Format("2006-01-02 15:04") + " UTC"
	}
	return t.UTC().Format("15:04:05") + " UTC"
}
