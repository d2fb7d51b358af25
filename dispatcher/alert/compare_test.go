package alert_test

import (
	"testing"

	upstream "github.com/prometheus/alertmanager/alert"
	"pgregory.net/rapid"

	"tocsin/dispatcher/alert"
)

func TestOrderIsAlertmanagers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a := alert.FromLabels(alert.NewLabels(drawLabelMap(t, 4)))
		b := alert.FromLabels(alert.NewLabels(drawLabelMap(t, 4)))
		ua, ub := a.ToUpstream(), b.ToUpstream()
		if got, want := alert.Compare(&a, &b), wantOrder(upstream.AlertSlice{ua, ub}.Less); got != want {
			t.Fatalf("Compare(%s, %s) = %d, want %d", a.Labels, b.Labels, got, want)
		}
		before := func(i, j int) bool {
			sets := [...]*upstream.Alert{ua, ub}
			return sets[i].Labels.Before(sets[j].Labels)
		}
		if got, want := alert.CompareLabels(a.Labels, b.Labels), wantOrder(before); got != want {
			t.Fatalf("CompareLabels(%s, %s) = %d, want %d", a.Labels, b.Labels, got, want)
		}
		byFingerprint := func(i, j int) bool {
			sets := [...]*upstream.Alert{ua, ub}
			return sets[i].Fingerprint() < sets[j].Fingerprint()
		}
		if got, want := alert.CompareFingerprint(&a, &b), wantOrder(byFingerprint); got != want {
			t.Fatalf("CompareFingerprint(%s, %s) = %d, want %d", a.Labels, b.Labels, got, want)
		}
	})
}

// wantOrder returns the expected result of comparing element 0 with element 1.
func wantOrder(less func(i, j int) bool) int {
	switch {
	case less(0, 1):
		return -1
	case less(1, 0):
		return 1
	default:
		return 0
	}
}
