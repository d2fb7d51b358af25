package ui

import (
	"cmp"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/text/wording"
)

// severityMark returns the CSS class of an alert's severity, and its name in the alert's own word.
func severityMark(a *alert.Alert) (class, label string) {
	s := a.Urgency().Severity()
	return severityClass(s), cmp.Or(wording.Truncate(a.SeverityWord(), maxSeverityWord), severityLabel(s))
}

const maxSeverityWord = 24

func severityClass(s alert.Severity) string {
	return [...]string{alert.Critical: "crit", alert.Warning: "warn", alert.Other: "unknown", alert.Info: "info"}[s]
}

func severityLabel(s alert.Severity) string {
	return [...]string{alert.Critical: "Critical", alert.Warning: "Warning", alert.Other: "Other", alert.Info: "Info"}[s]
}
