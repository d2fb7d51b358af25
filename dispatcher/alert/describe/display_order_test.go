package describe_test

import (
	"slices"
	"testing"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
)

func TestRank(t *testing.T) {
	want := []describe.Rank{
		{Urgency: alert.UrgencyCritical, StartsAt: 9},
		{Urgency: alert.UrgencyCritical, StartsAt: 1},
		{Urgency: alert.UrgencyWarning, StartsAt: 9},
		{Muted: true, Urgency: alert.UrgencyCritical, StartsAt: 9},
	}
	got := slices.Clone(want)
	slices.Reverse(got)
	slices.SortFunc(got, describe.Rank.Compare)
	if !slices.Equal(got, want) {
		t.Errorf("sorted ranks = %+v, want %+v", got, want)
	}
}
