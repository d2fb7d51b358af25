package alert

import "cmp"

// Rank determines the position of an alert in the web UI and in CLI listings. A group has the rank
// of its most urgent alert.
type Rank struct {
	// Muted is set if notifications for the alert are suppressed.
	Muted    bool
	Severity Severity
	// StartsAt is in nanoseconds since the Unix epoch.
	StartsAt int64
}

// Compare orders unmuted alerts first, then by severity, then newest first.
func (r Rank) Compare(o Rank) int {
	if r.Muted != o.Muted {
		if r.Muted {
			return 1
		}
		return -1
	}
	return cmp.Or(cmp.Compare(r.Severity, o.Severity), cmp.Compare(o.StartsAt, r.StartsAt))
}
