package ui

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/alerttest"
	"tocsin/dispatcher/service/button"
)

func TestRowsAndAckLinkIdentifyEachAlert(t *testing.T) {
	for _, g := range append(alerttest.OtherExporters(), alerttest.RandomGroups(100)...) {
		var p problem
		for _, posted := range g.Alerts {
			a := alert.FromLabels(alert.NewLabels(posted.Labels))
			a.Annotations = alert.NewAnnotations(posted.Annotations)
			p = append(p, &dispatcher.GroupedAlert{Alert: &a})
		}
		var page strings.Builder
		if err := linkTemplate().Execute(&page, newLinkBody(button.LinkView{Alerts: plainAlerts(p), Zone: time.UTC})); err != nil {
			t.Fatal(err)
		}
		together, _ := otherHeadlines([]problem{p})
		for i, a := range g.Alerts {
			alone, _ := otherHeadlines([]problem{p[i : i+1]})
			for _, text := range []string{page.String(), fmt.Sprint(together), fmt.Sprint(alone)} {
				if !strings.Contains(text, a.Labels[g.Label]) {
					t.Errorf("the %s of %v is missing from %s", g.Label, a.Labels, text)
				}
			}
		}
	}
}
