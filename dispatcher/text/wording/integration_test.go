package wording

import "testing"

func TestIntegration(t *testing.T) {
	for public, want := range map[string]string{
		"webhook[0]":   "Webhook",
		"webhook[1]":   "Webhook 2",
		"pagerduty[0]": "PagerDuty",
		"slack":        "Slack (former)",
	} {
		if got := Integration(public); got != want {
			t.Errorf("Integration(%q) = %q, want %q", public, got, want)
		}
	}
}
