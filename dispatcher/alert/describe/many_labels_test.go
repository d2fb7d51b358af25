package describe_test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"pgregory.net/rapid"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
)

func TestSharedLabelsAgainstMaps(t *testing.T) {
	labelSet := rapid.MapOf(rapid.SampledFrom([]string{"a", "ab", "b", `"`}), rapid.SampledFrom([]string{"1", "\n"}))
	rapid.Check(t, func(t *rapid.T) {
		sets := rapid.SliceOfN(labelSet, 1, 3).Draw(t, "sets")
		want := maps.Clone(sets[0])
		var alerts []*alert.Alert
		for _, set := range sets {
			alerts = append(alerts, &alert.Alert{Labels: alert.NewLabels(set)})
			maps.DeleteFunc(want, func(name, value string) bool { return set[name] != value })
		}
		if got := describe.SharedLabels(alerts); got != alert.NewLabels(want) {
			t.Fatalf("SharedLabels() = %v, want %q", got, want)
		}
	})
}

// The limit on labels is not enough, because the cost also grows with the group. A set far beyond the
// limit separates linear time (milliseconds) from quadratic time (minutes) on any machine.
func TestDescribingAlertsTakesLinearTime(t *testing.T) {
	set := make(map[string]string)
	for i := range 100_000 {
		set[fmt.Sprint("n", i)] = "v"
	}
	ls := alert.NewLabels(set)
	alerts := []*alert.Alert{{Labels: ls.With("z", "1")}, {Labels: ls.With("z", "2")}}
	start := time.Now()
	describe.Place(alerts)
	describe.Where(alerts)
	if got, limit := time.Since(start), 30*time.Second; got > limit {
		t.Errorf("describing two alerts took %v, want at most %v", got, limit)
	}
}
