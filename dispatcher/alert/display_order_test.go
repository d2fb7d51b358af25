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
