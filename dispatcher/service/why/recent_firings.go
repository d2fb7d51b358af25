package why

import (
	"fmt"
	"time"

	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// Recent summarizes the last 24 hours of each alert, for display in lists of alerts. It is built
// from this node's history, and is immutable.
type Recent struct {
	// starts holds the start of each past firing of an alert, in ascending order.
	starts map[model.AlertHash][]time.Time
	// expired holds the time at which each alert stopped being silenced. The time is zero while the
	// alert is still silenced.
	expired map[model.AlertHash]time.Time
	// partial is set if the history covers less than 24 hours, as after a restart.
	partial bool
}

// Recent returns a summary of the recent history of some alerts. It scans the whole history, so call it once per
// list instead of once per alert.
func (ex *Explainer) Recent(alerts ...model.AlertHash) *Recent {
	r := &Recent{starts: make(map[model.AlertHash][]time.Time), expired: make(map[model.AlertHash]time.Time)}
	r.partial = ex.opts.Changes.Since().Add(statelog.Retention).After(ex.opts.Now())
	for c := range ex.opts.Changes.Of(model.NewAlertSet(alerts...)) {
		switch c.Kind {
		case statelog.Resolved, statelog.TimedOut:
			// Several groups may observe the same end.
			if known := r.starts[c.Hash]; len(known) == 0 || c.StartsAt.After(known[len(known)-1]) {
				r.starts[c.Hash] = append(known, c.StartsAt)
			}
			delete(r.expired, c.Hash)
		case statelog.Inhibited, statelog.Muted:
			delete(r.expired, c.Hash)
		case statelog.Silenced:
			r.expired[c.Hash] = time.Time{}
		case statelog.Unmuted:
			if at, silenced := r.expired[c.Hash]; silenced && at.IsZero() {
				r.expired[c.Hash] = c.At
			}
		}
	}
	return r
}

// Again describes how often an alert has fired, for example "9th time in 24 h". It counts up to and
// including the firing with the given start time, and returns "" if it knows no earlier one. If
// firings may be missing, the text begins with "at least".
func (r *Recent) Again(hash model.AlertHash, startsAt time.Time) string {
	n := 1
	for _, earlier := range r.starts[hash] {
		if earlier.Before(startsAt) {
			n++
		}
	}
	if n == 1 {
		return ""
	}
	suffix := "th"
	if last := n % 10; last <= 3 && n%100/10 != 1 {
		suffix = [...]string{"th", "st", "nd", "rd"}[last]
	}
	text := fmt.Sprintf("%d%s time in 24 h", n, suffix)
	if r.partial {
		return "at least the " + text
	}
	return text
}

// SilenceExpired returns when an alert stopped being silenced. It returns the zero time if that has
// not happened since the alert started firing.
func (r *Recent) SilenceExpired(hash model.AlertHash) time.Time { return r.expired[hash] }
