package describe

import (
	"cmp"

	"tocsin/dispatcher/alert"
)

// Rank determines the position of an alert in the web UI and in CLI listings. A group has the rank
// of its most urgent alert.
type Rank struct {
	// Muted is set if notifications for the alert are suppressed.
	Muted   bool
	Urgency alert.Urgency
	// StartsAt is in nanoseconds since the Unix epoch.
	StartsAt int64
}

// Compare orders unmuted alerts first, then by urgency, then newest first.
func (r Rank) Compare(o Rank) int {
	if r.Muted != o.Muted {
		if r.Muted {
			return 1
		}
		return -1
	}
	return cmp.Or(cmp.Compare(r.Urgency, o.Urgency), cmp.Compare(o.StartsAt, r.StartsAt))
}
