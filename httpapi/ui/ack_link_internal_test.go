package ui

import (
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/button"
)

func TestAckLinkShowsOnlyDescriptions(t *testing.T) {
	a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": "DiskFull"}))
	a.Annotations = alert.NewAnnotations(map[string]string{
		"summary": "Full", "description": "<1%\nleft", "action": "private", "runbook_url": "https://private.test",
	})
	var out strings.Builder
	if err := linkTemplate().Execute(&out, newLinkBody(button.LinkView{Alerts: []*alert.Alert{&a}, Zone: time.UTC})); err != nil {
		t.Fatal(err)
	}
	if got := out.String(); !strings.Contains(got, "&lt;1%\nleft") || strings.Contains(got, "private") {
		t.Errorf("got %s, want the escaped description and nothing private", got)
	}
}
