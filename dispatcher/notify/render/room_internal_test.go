package render

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/alertmanager/template"

	"tocsin/dispatcher/text/markup"
)

// fitList fits a text that has a line for each description. The last alert is the critical one.
func fitList(t *testing.T, f field, descriptions ...string) string {
	t.Helper()
	data := &template.Data{}
	for i, description := range descriptions {
		labels := template.KV{"severity": "warning", "instance": fmt.Sprint("host-", i)}
		data.Alerts = append(data.Alerts, template.Alert{Status: "firing", Labels: labels, Annotations: template.KV{"description": description}})
	}
	data.Alerts[len(data.Alerts)-1].Labels["severity"] = "critical"
	text, err := f.fit(data, func(data *template.Data) (string, error) {
		var b strings.Builder
		for _, a := range data.Alerts {
			fmt.Fprintf(&b, "%s: %s (%s)\n", a.Labels["severity"], a.Annotations["description"], a.Labels["instance"])
		}
		return b.String(), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestLongValuesUseTheRoom(t *testing.T) {
	long := strings.Repeat("word ", 4000)
	for _, c := range []struct {
		name             string
		field            field
		alerts, min, max int
	}{
		{"Pushover", fieldOf("pushover", "Message"), 1, 1000, 1024},
		{"Pushover, two alerts", fieldOf("pushover", "Message"), 2, 980, 1024},
		{"a title", fieldOf("pagerduty", "Description"), 1, 1000, 1024},
		{"Slack", fieldOf("slack", "Text"), 2, 7700, 8000},
		{"one of Opsgenie's details, which share their limit", fieldOf("opsgenie", "Details"), 1, 2000, 2100},
		{"an SMS by SNS", fieldOf("sns.PhoneNumber", "Message"), 1, 400, 450},
		{"an SMS by Twilio", formField("Body"), 1, 400, 450},
	} {
		got := fitList(t, c.field, []string{long, long}[:c.alerts]...)
		if n := c.field.Count(got); n < c.min || n > c.max || strings.Count(got, "(host-") != c.alerts || !strings.HasPrefix(got, "critical") {
			t.Errorf("%s: length %d, want %d to %d, with the end of each line and the critical alert first:\n%.300s", c.name, n, c.min, c.max, got)
		}
	}
}

func TestCutSplitsALongLine(t *testing.T) {
	text := strings.Repeat("a", 600) + "\n" + strings.Repeat("b", 600)
	if got := fieldOf("pushover", "Message").cutList(text, &template.Data{}); markup.Runes(got) != 1024 {
		t.Errorf("length = %d, want 1024", markup.Runes(got))
	}
}

// Slack hides the end of a long attachment, but other services with its API show it.
func TestSlackShowsTheWorstAlertAndTheTotal(t *testing.T) {
	for path, alerts := range map[string]int{"Text": 100, "Fields.Value": 30} {
		descriptions := make([]string, alerts)
		for i := range descriptions {
			descriptions[i] = strings.Repeat("word ", 20)
		}
		got := fitList(t, fieldOf("slack", path), descriptions...)
		if want := fmt.Sprintf("%d alerts in total\n\ncritical", alerts); !strings.HasPrefix(got, want) || strings.Count(got, "(host-") != alerts {
			t.Errorf("%s: want all alerts, and the start %q, got:\n%.300s", path, want, got)
		}
	}
}
