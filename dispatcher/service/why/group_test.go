package why_test

import (
	"testing"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/why"
)

func TestUnknownSeverityLeadsBeforeNewerInfo(t *testing.T) {
	t.Parallel()
	unknown := &alert.Alert{Labels: alert.NewLabels(map[string]string{"severity": "wake-me"}), StartsAt: 1}
	info := &alert.Alert{Labels: alert.NewLabels(map[string]string{"severity": "info"}), StartsAt: 2}
	firing := &dispatcher.AlertStatus{}
	g := why.NewGroup(&dispatcher.GroupView{Alerts: []dispatcher.GroupedAlert{{Alert: info, Status: firing}, {Alert: unknown, Status: firing}}})
	if g.Lead.Alert != unknown {
		t.Errorf("lead = %v, want %v", g.Lead.Alert.Labels, unknown.Labels)
	}
}
