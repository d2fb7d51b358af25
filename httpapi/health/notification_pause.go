package health

import (
	"fmt"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/fsm/model"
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
func (r *Reporter) describePause(times mentionedTimes) string {
	delayEnd, pauseEnd := r.opts.Dispatcher.StartDelayEnd(), r.opts.Dispatcher.PausedUntil()
	switch memberUntil := r.opts.Dispatcher.DefersToMemberUntil(); {
	case !delayEnd.IsZero() && !pauseEnd.After(delayEnd):
		return fmt.Sprintf("This node sends no notifications until %s, because of --dispatch.start-delay=%s.",
			times.format(delayEnd), prommodel.Duration(r.opts.StartDelay))
	case !pauseEnd.IsZero():
		return fmt.Sprintf("This node sends no notifications until %s: it is waiting for a quorum. "+
			"If there is none by then, it sends without one.", times.format(pauseEnd))
	case !memberUntil.IsZero():
		return fmt.Sprintf("This node is not admitted yet and lacks the silences, so it leaves notifications to a member among its peers. "+
			"It will send from %s on, or sooner if no member responds.", times.format(memberUntil))
	case r.opts.Dispatcher.DefersToPeers():
		// Peers that have just died look the same, until gossip notices.
		return "This node has no quorum and leaves notifications to the other nodes, which had one when they last responded. " +
			"If they are down or unreachable, it will send without a quorum after the grace period."
	default:
		return ""
	}
}

// mentionedTimes collects [model.NodeStatus.Times] while the sentences of a status are written.
type mentionedTimes map[string]model.Time

// format returns t for use in a sentence. It omits the date if t is within 12 hours of the current time.
func (m mentionedTimes) format(t time.Time) string {
	if time.Until(t).Abs() > 12*time.Hour {
		return m.formatAs("2006-01-02 15:04", t)
	}
	return m.formatAs(time.TimeOnly, t)
}

func (m mentionedTimes) formatAs(layout string, t time.Time) string {
	text := t.UTC().Format(layout) + " UTC"
	m[text] = model.At(t.Truncate(time.Minute)) // the web UI shows minutes, and renders a page again if a time differs
	return text
}
