//go:build linux

package chaos_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"tocsin/cmd/internal/test/chaos"
)

// A result replaces an earlier result only if both have the same scenario and system.
func TestRecord(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "rows.json")
	result := func(system, scenario string, missed int) chaos.Result {
		return chaos.Result{System: system, Scenario: scenario, Verdict: chaos.Verdict{Missed: make([]chaos.Anomaly, missed)}}
	}
	first := []chaos.Result{result(chaos.Tocsin, "minority cut", 1), result(chaos.Tocsin, "healthy", 2), result(chaos.Alertmanager, "healthy", 3), result(chaos.Tocsin, "no such scenario", 9)}
	if _, err := chaos.Record(file, first); err != nil {
		t.Fatal(err)
	}
	all, err := chaos.Record(file, []chaos.Result{result(chaos.Tocsin, "healthy", 0)})
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, r := range all {
		got += fmt.Sprintf("%s %s %d; ", r.System, r.Scenario, len(r.Verdict.Missed))
	}
	if want := "alertmanager healthy 3; tocsin healthy 0; tocsin minority cut 1; "; got != want {
		t.Errorf("Record() = %q, want %q", got, want)
	}
}
