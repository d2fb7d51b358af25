package alert

import (
	"cmp"
	"strings"
	"unicode"
)

// SeverityLabel is the name of the label that holds an alert's severity.
const SeverityLabel = "severity"

// Severity is the class of an alert's severity label, which selects its color and its priority. Lower
// values are more urgent, so they sort first.
type Severity uint8

// Severities, from most to least urgent. Other is a missing or unknown word. It may be urgent, so it
// never counts as Info.
const (
	Critical Severity = iota
	Warning
	Other
	Info
)

// ParseSeverity returns the severity for a value of SeverityLabel.
func ParseSeverity(value string) Severity { return ParseUrgency(value).Severity() }

// Severity returns the severity for the SeverityLabel in ls.
func (ls Labels) Severity() Severity { return ParseSeverity(ls.Get(SeverityLabel)) }

// String returns the name of s, in lower case.
func (s Severity) String() string {
	switch s {
	case Critical:
		return "critical"
	case Warning:
		return "warning"
	case Info:
		return "info"
	default:
		return "other"
	}
}

// Urgency orders the values of SeverityLabel, also within a Severity. Lower values are more urgent.
type Urgency uint8

// Urgencies, from most to least urgent.
const (
	UrgencyEmergency Urgency = iota
	UrgencyCritical
	UrgencyError
	UrgencyHigh
	UrgencyWarning
	UrgencyUnknown
	UrgencyLow
	UrgencyInfo
)

// ParseUrgency returns the urgency for a value of SeverityLabel. It ignores case and separators, so
// "SEV-1" equals "sev1". The words are listed in `tocsin help web-ui`.
func ParseUrgency(value string) Urgency {
	switch strings.Map(foldSeverityRune, value) {
	case "emergency", "emerg", "fatal", "disaster", "p0", "sev0":
		return UrgencyEmergency
	case "critical", "crit", "page", "urgent", "p1", "sev1":
		return UrgencyCritical
	case "error":
		return UrgencyError
	case "high", "major", "p2", "sev2":
		return UrgencyHigh
	case "warning", "warn", "medium", "average", "minor", "ticket", "p3", "sev3":
		return UrgencyWarning
	case "low", "notice", "p4", "sev4":
		return UrgencyLow
	case "info", "informational", "debug", "none", "p5", "sev5":
		return UrgencyInfo
	default:
		return UrgencyUnknown
	}
}

func foldSeverityRune(r rune) rune {
	if r == '-' || r == '_' || r == ' ' {
		return -1
	}
	return unicode.ToLower(r)
}

// Severity returns the class of u.
func (u Urgency) Severity() Severity {
	switch {
	case u <= UrgencyError:
		return Critical
	case u <= UrgencyWarning:
		return Warning
	case u == UrgencyUnknown:
		return Other
	default:
		return Info
	}
}

// Urgency returns the urgency of the alert's severity label.
func (a *Alert) Urgency() Urgency { return ParseUrgency(a.Labels.Get(SeverityLabel)) }

// CompareUrgency orders the more urgent alert first.
func CompareUrgency(a, b *Alert) int {
	wordA, wordB := a.Labels.Get(SeverityLabel), b.Labels.Get(SeverityLabel)
	if wordA == wordB { // the usual case needs no parsing
		return 0
	}
	return cmp.Compare(ParseUrgency(wordA), ParseUrgency(wordB))
}

// SeverityWord returns the alert's own word for its severity, capitalized, such as "P1" or "Emergency". It
// is untrusted text of any length, and is empty if the severity is missing or "none".
func (a *Alert) SeverityWord() string {
	word := strings.TrimSpace(a.Labels.Get(SeverityLabel))
	if word == "" || strings.EqualFold(word, "none") {
		return ""
	}
	letters := []rune(word)
	letters[0] = unicode.ToUpper(letters[0])
	return string(letters)
}
