package alert

import (
	"strconv"
	"strings"
)

// Seen identifies the alerts that a person was shown, so that a link can leave out later ones. Any
// node can check it, and its size does not depend on the number of alerts.
type Seen struct {
	latestStart int64
	hashSum     uint64
}

// NewSeen returns the Seen for the alerts.
func NewSeen(alerts []*Alert) Seen {
	var s Seen
	for _, a := range alerts {
		s.latestStart = max(s.latestStart, a.StartsAt)
		s.hashSum += uint64(a.Hash)
	}
	return s
}

// ParseSeen is the inverse of String. Invalid text stands for no alerts.
func ParseSeen(text string) Seen {
	startText, sumText, _ := strings.Cut(text, ".")
	start, startErr := strconv.ParseInt(startText, 36, 64)
	sum, sumErr := strconv.ParseUint(sumText, 36, 64)
	if startErr != nil || sumErr != nil {
		return Seen{}
	}
	return Seen{start, sum}
}

// String returns text that needs no escaping in a URL.
func (s Seen) String() string {
	return strconv.FormatInt(s.latestStart, 36) + "." + strconv.FormatUint(s.hashSum, 36)
}

// WithoutStart returns a Seen that depends only on which alerts were shown.
func (s Seen) WithoutStart() Seen { return Seen{hashSum: s.hashSum} }

// Matches reports whether these are the alerts that were shown, even if some have fired again since.
func (s Seen) Matches(alerts []*Alert) bool { return NewSeen(alerts).hashSum == s.hashSum }

// Precedes reports whether all alerts that were shown had started before a.
func (s Seen) Precedes(a *Alert) bool { return s.latestStart < a.StartsAt }
