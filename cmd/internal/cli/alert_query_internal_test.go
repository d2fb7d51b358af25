package cli

import (
	"testing"
	"time"

	"tocsin/dispatcher/alert/alerttest"
	"tocsin/httpapi/client"
)

// A terminal cuts off the labels, so the summary column has to tell alerts apart.
func TestTitlesOfAnIncidentDiffer(t *testing.T) {
	seen := make(map[string]bool)
	for _, posted := range alerttest.At(time.Time{}, alerttest.Duration) {
		var a client.Alert
		a.Labels, a.Annotations = posted.Labels, posted.Annotations
		title := titleOf(&a)
		if seen[title] {
			t.Errorf("two alerts have the title %q", title)
		}
		seen[title] = true
	}
}
