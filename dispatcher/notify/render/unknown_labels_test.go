package render_test

import (
	"strings"
	"testing"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/alerttest"
	"tocsin/dispatcher/notify"
)

func messageOf(alerts ...alerttest.Alert) *notify.Message {
	m := sampleMessage("r", notify.Background{})
	for _, a := range alerts {
		var pairs []string
		for name, value := range a.Labels {
			pairs = append(pairs, name, value)
		}
		m.Alerts = append(m.Alerts, sampleAlert(1, append(pairs, "@summary", a.Annotations["summary"], "@description", a.Annotations["description"])...))
	}
	return m
}

// With -v, this test shows the messages for reading.
func TestMessagesIdentifyEachAlert(t *testing.T) {
	for _, target := range layoutTargets(t) {
		if strings.HasPrefix(target.name, "sns") || strings.HasSuffix(target.name, "V2") {
			continue // one line, or escaped
		}
		for _, g := range append(alerttest.OtherExporters(), alerttest.RandomGroups(40)...) {
			got := strings.ReplaceAll(target.send(t, messageOf(g.Alerts...)), `\`, "")
			if target.name == "pushover" {
				t.Log(got)
			}
			for _, a := range g.Alerts {
				if !strings.Contains(got, a.Labels[g.Label]) {
					t.Errorf("%s lacks the %s of %v:\n%s", target.name, g.Label, a.Labels, got)
				}
			}
		}
	}
}

func TestSubjectsAndSMSTellGroupsApart(t *testing.T) {
	for _, target := range layoutTargets(t) {
		if target.name != "email" && target.name != "sns phone" {
			continue
		}
		for _, g := range append(alerttest.OtherExporters(), alerttest.RandomGroups(40)...) {
			m, value := messageOf(g.Alerts[0]), g.Alerts[0].Labels[g.Label]
			m.GroupLabels = alert.NewLabels(map[string]string{g.Label: value})
			if got, _, _ := strings.Cut(target.send(t, m), "\n"); !strings.Contains(got, value) {
				t.Errorf("%s lacks %s=%s: %s", target.name, g.Label, value, got)
			}
		}
	}
}

func TestSMSKeepsLetters(t *testing.T) {
	targets := layoutTargets(t)
	for _, text := range []string{"内存不足", "Мало памяти", "मेमोरी कम है"} {
		m := sampleMessage("r", notify.Background{}, sampleAlert(1, "alertname", "A", "host", text, "@summary", "⚠️ "+text))
		if got := targets[len(targets)-1].send(t, m); !strings.Contains(got, ": "+text+". "+text) {
			t.Errorf("the SMS about %q is %q", text, got)
		}
	}
}
