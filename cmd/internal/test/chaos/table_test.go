//go:build linux

package chaos_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"tocsin/cmd/internal/test/chaos"
)

// The results of both systems share a line of the table, with Tocsin's first.
func TestTable(t *testing.T) {
	t.Parallel()
	one := chaos.Verdict{Groups: 30, SameID: 1, Duplicates: make([]chaos.Anomaly, 2)}
	two := chaos.Verdict{Groups: 30, Missed: make([]chaos.Anomaly, 3)}
	got := chaos.Table([]chaos.Result{
		{System: chaos.Alertmanager, Scenario: "x", Verdict: two},
		{System: chaos.Tocsin, Scenario: "x", Verdict: one},
		{System: chaos.Tocsin, Scenario: "y", Verdict: two},
	})
	lines := strings.Split(strings.TrimSpace(got), "\n")
	want := []string{
		"| x | 30 | 0 [3] | 2 (1 same ID) [0] | 0 [0] | 0 [0] | 0.0 / 0.0 [0.0 / 0.0] | 0 [0] |",
		"| y | 30 | 3 | 0 | 0 | 0 | 0.0 / 0.0 | 0 |",
	}
	if len(lines) != 4 || lines[2] != want[0] || lines[3] != want[1] {
		t.Errorf("Table() =\n%s\nwant these lines\n%s", got, strings.Join(want, "\n"))
	}
}

func TestDefaultsTable(t *testing.T) {
	t.Parallel()
	repeated := chaos.Verdict{Duplicates: make([]chaos.Anomaly, 2), First: []chaos.FirstDelay{{Delay: 32}, {Delay: 30}}}
	missed := chaos.Verdict{Missed: make([]chaos.Anomaly, 1), First: []chaos.FirstDelay{{Delay: 45}}}
	got := chaos.DefaultsTable([]chaos.Result{
		{System: chaos.Tocsin, Scenario: "defaults: killed", Kind: chaos.DefaultTimings, Verdict: repeated},
		{System: chaos.Alertmanager, Scenario: "defaults: killed", Kind: chaos.DefaultTimings, Verdict: missed},
		{System: chaos.Tocsin, Scenario: "defaults: cut", Kind: chaos.DefaultTimings, Err: errors.New("no leader")},
		{System: chaos.Tocsin, Scenario: "killed", Kind: "Crashes", Verdict: missed},
	})
	want := []string{
		"| killed | 0 [1] | 2 [0] | 32.0 [45.0] |",
		"| cut | did not run |  |  |",
	}
	if lines := strings.Split(strings.TrimSpace(got), "\n"); !slices.Equal(lines[2:], want) {
		t.Errorf("DefaultsTable() =\n%s\nwant these lines\n%s", got, strings.Join(want, "\n"))
	}
}

func TestFiringsTable(t *testing.T) {
	t.Parallel()
	late := chaos.Verdict{Firings: 9, Late: make([]chaos.Anomaly, 2), Messages: 7}
	lost := chaos.Verdict{Firings: 9, Lost: make([]chaos.Anomaly, 1), Messages: 8}
	got := chaos.FiringsTable([]chaos.Result{
		{System: chaos.Tocsin, Scenario: "reload", Kind: chaos.FlappingAlerts, Verdict: late},
		{System: chaos.Alertmanager, Scenario: "reload", Kind: chaos.FlappingAlerts, Verdict: lost},
		{System: chaos.Tocsin, Scenario: "killed", Kind: "Crashes", Verdict: lost},
	})
	if want := "---|\n| reload | 9 | 0 [1] | 2 [0] | 7 [8] |\n"; !strings.HasSuffix(got, want) {
		t.Errorf("FiringsTable() =\n%s\nwant it to end with\n%s", got, want)
	}
}

func TestSummary(t *testing.T) {
	t.Parallel()
	slow := chaos.Verdict{Duplicates: make([]chaos.Anomaly, 2), First: []chaos.FirstDelay{{Delay: 12}}}
	wrong := chaos.Verdict{Missed: make([]chaos.Anomaly, 1), FalseResolves: make([]chaos.Anomaly, 3), Unresolved: make([]chaos.Anomaly, 4), First: []chaos.FirstDelay{{Delay: 2}}}
	got := chaos.Summary([]chaos.Result{
		{System: chaos.Tocsin, Scenario: "one killed", Kind: "Crashes", Verdict: slow},
		{System: chaos.Alertmanager, Scenario: "one killed", Kind: "Crashes", Verdict: wrong},
		{System: chaos.Tocsin, Scenario: "two killed", Kind: "Crashes", Verdict: slow},
		{System: chaos.Alertmanager, Scenario: "two killed", Kind: "Crashes", Verdict: slow},
		// A scenario that one system did not complete counts for neither.
		{System: chaos.Tocsin, Scenario: "all killed", Kind: "Crashes", Err: errors.New("no leader")},
		{System: chaos.Alertmanager, Scenario: "all killed", Kind: "Crashes", Verdict: wrong},
		// The default timings have their own table.
		{System: chaos.Tocsin, Scenario: "defaults: cut", Kind: chaos.DefaultTimings, Verdict: slow},
		{System: chaos.Alertmanager, Scenario: "cut", Kind: "Partitions", Verdict: slow},
	})
	want := []string{
		"| Crashes | 2 | 0 [1] | 4 [2] | 0 [3] | 0 [4] | 12.0 [12.0] |",
		"| Partitions | [1] | [0] | [2] | [0] | [0] | [12.0] |",
	}
	if lines := strings.Split(strings.TrimSpace(got), "\n"); !slices.Equal(lines[2:], want) {
		t.Errorf("Summary() =\n%s\nwant these lines\n%s", got, strings.Join(want, "\n"))
	}
}
