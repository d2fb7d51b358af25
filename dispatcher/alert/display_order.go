package alert

import (
	"cmp"
	"strings"
)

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

// Title returns a short description of an alert: its summary, message or title annotation, or else
// its name and Location.
func Title(ls Labels, as Annotations) string {
	text := cmp.Or(as.Get("summary"), as.Get("message"), as.Get("title"))
	return cmp.Or(strings.TrimSpace(text), strings.TrimSpace(ls.Get("alertname")+" "+Location(ls)))
}

// Location describes where an alert fires. It returns the values of all labels other than alertname
// and severity, separated by spaces.
func Location(ls Labels) string {
	var values []string
	for n, v := range ls.All() {
		if !IsGenericLabel(n) && v != "" {
			values = append(values, v)
		}
	}
	return strings.Join(values, " ")
}

// IsGenericLabel reports whether the named label describes the kind of alert rather than where it
// fires.
func IsGenericLabel(name string) bool { return name == "alertname" || name == SeverityLabel }
