package catalog

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"tocsin/dispatcher/alert"
)

// A template that ranges over a group writes one priority for each alert, as in "P2P1" or
// "warning, critical". The most urgent one counts.

// highestUrgency returns the most urgent of the severities in s. An unknown word may be urgent, so it hides
// the others, except for an urgent item of a list. Spaces make no list, because of values such as "not urgent".
func highestUrgency(s string) alert.Urgency {
	highest := parseUrgencies(s)
	for item := range strings.FieldsFuncSeq(s, func(r rune) bool { return r == ',' || r == '\n' }) {
		if u := parseUrgencies(item); u <= alert.UrgencyHigh {
			highest = min(highest, u)
		}
	}
	return highest
}

// parseUrgencies returns the most urgent of the severities in s, or UrgencyUnknown if s has another word.
func parseUrgencies(s string) alert.Urgency {
	s = strings.Join(strings.FieldsFunc(s, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }), "")
	if s == "" {
		return alert.UrgencyUnknown
	}
	const maxWordLen = len("informational")
	highest := alert.UrgencyInfo
	for s != "" {
		n := min(len(s), maxWordLen)
		for n > 0 && alert.ParseUrgency(s[:n]) == alert.UrgencyUnknown {
			n--
		}
		if n == 0 {
			return alert.UrgencyUnknown
		}
		highest, s = min(highest, alert.ParseUrgency(s[:n])), s[n:]
	}
	return highest
}

// pagerdutySeverity returns one of the four words that PagerDuty accepts. It may wake nobody for warning
// and info, so an unknown word becomes error, which is also Alertmanager's default.
func pagerdutySeverity(s string) string {
	switch u := highestUrgency(s); u {
	case alert.UrgencyError, alert.UrgencyHigh, alert.UrgencyUnknown:
		return "error"
	default:
		return u.Severity().String()
	}
}

// opsgeniePriority returns one of P1 to P5. It replaces an unknown word with "", which Opsgenie
// treats as P3.
func opsgeniePriority(s string) string {
	switch highestUrgency(s) {
	case alert.UrgencyEmergency, alert.UrgencyCritical:
		return "P1"
	case alert.UrgencyError, alert.UrgencyHigh:
		return "P2"
	case alert.UrgencyWarning:
		return "P3"
	case alert.UrgencyLow:
		return "P4"
	case alert.UrgencyInfo:
		return "P5"
	default:
		return ""
	}
}

// pushoverHigh replaces a priority that is unknown, was rejected, or whose template has failed. It is the highest
// that does not depend on valid settings of retry and expire.
const pushoverHigh = "1"

// pushoverPriority normalizes a priority. An empty one stays empty, which means normal.
func pushoverPriority(s string) string {
	if strings.TrimFunc(s, isSeparator) == "" {
		return ""
	}
	return cmp.Or(highestLevel(s, "2", "1", "0", "-1", "-2"), pushoverHigh)
}

// mattermostPriority normalizes a priority. It leaves an unknown priority to Alertmanager's notifier, which
// replaces it with "standard".
func mattermostPriority(s string) string {
	return cmp.Or(highestLevel(strings.ToLower(s), "urgent", "important", "standard"), s)
}

// highestLevel returns the first of the levels that s has, or "" if s has another word.
func highestLevel(s string, levels ...string) string {
	s = strings.TrimFunc(s, isSeparator)
	highest := len(levels) - 1
	for {
		i := slices.IndexFunc(levels, func(level string) bool { return strings.HasPrefix(s, level) })
		if i < 0 {
			return ""
		}
		highest = min(highest, i)
		s = strings.TrimFunc(s[len(levels[i]):], isSeparator)
		if s == "" {
			return levels[highest]
		}
	}
}

func isSeparator(r rune) bool { return r == ',' || unicode.IsSpace(r) }
