package alert_test

import (
	"slices"
	"testing"

	"tocsin/dispatcher/alert"
)

func TestRank(t *testing.T) {
	want := []alert.Rank{
		{Severity: alert.Critical, StartsAt: 9},
		{Severity: alert.Critical, StartsAt: 1},
		{Severity: alert.Warning, StartsAt: 9},
		{Muted: true, Severity: alert.Critical, StartsAt: 9},
	}
	got := slices.Clone(want)
	slices.Reverse(got)
	slices.SortFunc(got, alert.Rank.Compare)
	if !slices.Equal(got, want) {
		t.Errorf("sorted ranks = %+v, want %+v", got, want)
	}
}

func TestTitle(t *testing.T) {
	ls := alert.NewLabels(map[string]string{"alertname": "DiskFull", "severity": "critical", "host": "db1"})
	for _, c := range []struct{ name, text, want string }{
		{"summary", " Disk of db1 is full\n", "Disk of db1 is full"},
		{"message", "full", "full"},
		{"summary", "  ", "DiskFull db1"},
		{"runbook_url", "x", "DiskFull db1"},
	} {
		got := alert.Title(ls, alert.NewAnnotations(map[string]string{c.name: c.text}))
		if got != c.want {
			t.Errorf("Title() with %s = %q is %q, want %q", c.name, c.text, got, c.want)
		}
	}
}
