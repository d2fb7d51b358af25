package alert

import (
	"cmp"
	"strings"
)

// SeverityLabel is the name of the label that holds an alert's severity.
const SeverityLabel = "severity"

// Severity is the urgency of an alert. Lower values are more urgent, so they sort first.
type Severity uint8

// Severities, from most to least urgent.
const (
	Critical Severity = iota
	Warning
	Info
)

// ParseSeverity returns the severity for a value of SeverityLabel, ignoring case. Unknown and empty
// values are Info.
func ParseSeverity(value string) Severity {
	switch strings.ToLower(value) {
	case "critical", "page", "error":
		return Critical
	case "warning":
		return Warning
	default:
		return Info
	}
}

// String returns the most common label value for s.
func (s Severity) String() string {
	switch s {
	case Critical:
		return "critical"
	case Warning:
		return "warning"
	default:
		return "info"
	}
}

// HasUnknownSeverity reports whether ls sorts as Info only because its severity is missing or
// unknown, such as "P1". Calling such an alert info would tell the reader to ignore it.
func HasUnknownSeverity(ls Labels) bool {
	value := ls.Get(SeverityLabel)
	return ParseSeverity(value) == Info && !strings.EqualFold(value, "info") && !strings.EqualFold(value, "none")
}

// CompareUrgency orders the more severe alert first. An unknown severity may be urgent, so it comes
// before info.
func CompareUrgency(a, b *Alert) int { return cmp.Compare(urgency(a), urgency(b)) }

func urgency(a *Alert) Severity {
	s := ParseSeverity(a.Labels.Get(SeverityLabel))
	if s == Info && !HasUnknownSeverity(a.Labels) {
		return Info + 1
	}
	return s
}
