package alert_test

import (
	"testing"

	"tocsin/dispatcher/alert"
)

func TestSeverity(t *testing.T) {
	for want, words := range map[alert.Severity][]string{
		alert.Critical: {"critical", "Critical", "page", "error", "emergency", "P1", "SEV-1"},
		alert.Warning:  {"warning", "high", "P2", "sev_3"},
		alert.Other:    {"", "kritisch", "P10", "1", "not-critical"},
		alert.Info:     {"info", "none", "P4", "low"},
	} {
		for _, word := range words {
			if got := alert.ParseSeverity(word); got != want {
				t.Errorf("ParseSeverity(%q) = %s, want %s", word, got, want)
			}
		}
	}
}

// Each scale keeps its order, even where two of its words have the same Severity.
func TestUrgency(t *testing.T) {
	for _, scale := range [][]string{
		{"P0", "P1", "P2", "P3", "P4", "P5"},
		{"sev0", "sev1", "sev2", "sev3", "sev4", "sev5"},
		{"emergency", "critical", "error", "warning", "notice", "info"},
		{"disaster", "high", "medium", "low"},
		{"critical", "major", "minor", "kritisch", "info"},
	} {
		for i := 1; i < len(scale); i++ {
			if alert.ParseUrgency(scale[i-1]) >= alert.ParseUrgency(scale[i]) {
				t.Errorf("%q does not rank above %q", scale[i-1], scale[i])
			}
		}
	}
}
