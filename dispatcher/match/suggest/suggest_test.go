package suggest_test

import (
	"testing"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/alerttest"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/match/suggest"
)

func TestSilenceOfAllAlertsMutesNoLaterOne(t *testing.T) {
	steps := alerttest.Steps()
	var selected []alert.Labels
	for i, step := range steps {
		for _, a := range step.Alerts {
			selected = append(selected, alert.NewLabels(a.Labels))
		}
		filter := match.NewFilter(suggest.Matchers(selected))
		for j, other := range steps {
			for _, a := range other.Alerts {
				if got, want := filter.Match(alert.NewLabels(a.Labels)), j <= i; got != want {
					t.Fatalf("a silence after %q matches %q: %t, want %t", step.Name, other.Name, got, want)
				}
			}
		}
	}
}

func TestNoMatchersWithoutACommonLabel(t *testing.T) {
	alerts := []alert.Labels{alert.NewLabels(map[string]string{"a": "1"}), alert.NewLabels(map[string]string{"b": "1"})}
	if got := suggest.Matchers(alerts); got != nil {
		t.Errorf("got %v, which matches every alert without these labels", got)
	}
}
