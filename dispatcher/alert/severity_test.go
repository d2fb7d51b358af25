package alert_test

import (
	"slices"
	"testing"

	"tocsin/dispatcher/alert"
)

func TestSeverity(t *testing.T) {
	want := map[string]alert.Severity{
		"critical": alert.Critical, "page": alert.Critical, "error": alert.Critical, "Critical": alert.Critical,
		"warning": alert.Warning, "info": alert.Info, "none": alert.Info, "": alert.Info,
	}
	for value, severity := range want {
		if got := alert.ParseSeverity(value); got != severity {
			t.Errorf("ParseSeverity(%q) = %s, want %s", value, got, severity)
		}
	}
	all := []alert.Severity{alert.Info, alert.Critical, alert.Warning}
	slices.Sort(all)
	if all[0] != alert.Critical || all[2] != alert.Info {
		t.Errorf("sorted severities = %v, want the most urgent first", all)
	}
}
