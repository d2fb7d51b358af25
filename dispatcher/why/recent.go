package why

import (
	"fmt"
	"time"

	"tocsin/dispatcher/event"
	"tocsin/fsm/model"
)

// Recent is what a list says about the last 24 hours of an alert, as far as this node
// remembers them. It is only read.
type Recent struct {
	// began has the start of each time that an alert fired and was over, ascending.
	began map[model.AlertHash][]time.Time
	// expired is when a silence stopped muting an alert; the zero time while it still does.
	expired map[model.AlertHash]time.Time
}

// Recent reads all changes once. Make one for a whole list.
func (t *Teller) Recent() *Recent {
	r := &Recent{make(map[model.AlertHash][]time.Time), make(map[model.AlertHash]time.Time)}
	for c := range t.opts.Changes.All() {
		switch c.Kind {
		case event.Resolved, event.TimedOut:
			// Several groups may notice the same end.
			if known := r.began[c.Hash]; len(known) == 0 || c.Began.After(known[len(known)-1]) {
				r.began[c.Hash] = append(known, c.Began)
			}
			delete(r.expired, c.Hash)
		case event.Inhibited, event.Muted:
			delete(r.expired, c.Hash)
		case event.Silenced:
			r.expired[c.Hash] = time.Time{}
		case event.Unmuted:
			if at, silenced := r.expired[c.Hash]; silenced && at.IsZero() {
				r.expired[c.Hash] = c.At
			}
		}
	}
	return r
}

// Again says how often an alert has fired, up to the time that began then: "9th time in
// 24 h". It is empty for the first time.
func (r *Recent) Again(of model.AlertHash, began time.Time) string {
	n := 1
	for _, earlier := range r.began[of] {
		if earlier.Before(began) {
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
	return fmt.Sprintf("%d%s time in 24 h", n, suffix)
}

// SilenceExpired is when the silence expired that muted an alert last; the zero time if none
// has since the alert began.
func (r *Recent) SilenceExpired(of model.AlertHash) time.Time { return r.expired[of] }
