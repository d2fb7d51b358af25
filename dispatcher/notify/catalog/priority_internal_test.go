package catalog

import "testing"

func TestPagerDutySeverity(t *testing.T) {
	for word, want := range map[string]string{
		"critical": "critical", "error": "error", "Warning": "warning", "info": "info",
		"P1": "critical", "emergency": "critical", "high": "error", "P3": "warning", "low": "info",
		"": "error", "kritisch": "error", "non-critical": "error", "SEV-1": "critical",
		"warningcritical": "critical", "info, warning": "warning", "infokritisch": "error",
		"kritisch, critical": "critical", "kritisch, warning": "error", "not urgent": "error",
	} {
		if got := pagerdutySeverity(word); got != want {
			t.Errorf("pagerdutySeverity(%q) = %q, want %q", word, got, want)
		}
	}
}
