//go:build system

package acceptance_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

// followEscalation starts a cluster with the rules of the help topic, and an acknowledged alert DiskFull.
func followEscalation(t *testing.T) *deployment {
	t.Helper()
	d := followTopic(t, "rotations#escalate-fall-back-and-limit-a-storm")
	d.write("node", "alertmanager.yml", `
route: {receiver: oncall, group_by: [alertname], group_wait: 1s, group_interval: 1s}
receivers:
  - {name: oncall, webhook_configs: [{url: "https://hooks.example.com/oncall"}]}
  - {name: sms, webhook_configs: [{url: "https://hooks.example.com/sms"}]}
  - {name: leads, webhook_configs: [{url: "https://hooks.example.com/leads"}]}
`)
	d.install(strings.Fields(allNodes))
	d.mustRun("node1", "tocsin alert add DiskFull instance=db1")
	d.mustRun("node1", "tocsin ack DiskFull")
	return d
}

// TestHelpEscalation checks escalation while a node is killed (I22), and then a fallback without a
// quorum.
func TestHelpEscalation(t *testing.T) {
	t.Parallel()
	d := followEscalation(t)
	c := d.clusters["node"]
	c.Post(t, firingAlert("Ignored"))
	d.awaitOutput("node2", "tocsin why Ignored", "Escalates to leads in 1")
	d.awaitView("node3", "/", "escalates to leads in")

	d.write("node", "tocsin.yml", "receivers: {oncall: {escalate: [{after: 1s, to: leads}], fallback: {after: 2s, to: sms}}}")
	d.awaitOutput("node2", "tocsin config plan /etc/tocsin/alertmanager.yml", "leads would be notified at once of groups that nobody has acknowledged: 1")
	d.nodes["node1"].Kill()
	d.await("the two remaining nodes accept the configuration", func() bool { return d.nodes["node2"].HTTPReload().Code == http.StatusOK })
	if m := d.awaitNotification("leads", "Ignored", "firing"); m.CommonAnnotations["escalation"] == "" {
		t.Errorf("the notification has no escalation annotation: %+v", m)
	}
	d.awaitOutput("node3", "tocsin why Ignored", "Webhook of receiver leads notified")

	d.sinks["oncall"].RespondWith(http.StatusServiceUnavailable)
	d.nodes["node2"].Kill()
	c.Post(t, firingAlert("Refused"), resolvedAlert("Ignored"))
	d.awaitNotification("sms", "Refused", "firing")
	d.awaitNotification("leads", "Ignored", "resolved")
	if acked, ignored := d.messages("leads", "DiskFull", "firing"), d.messages("leads", "Ignored", "firing"); len(acked) > 0 || len(ignored) > 1 {
		t.Errorf("leads got %v for the acknowledged alert and %v for the ignored alert, want none and one", acked, ignored)
	}
}

// TestHelpLimit checks that the rate limit applies to the whole cluster, even if a node dies during
// an alert storm.
func TestHelpLimit(t *testing.T) {
	t.Parallel()
	d := followEscalation(t)
	c := d.clusters["node"]
	d.awaitNotification("oncall", "DiskFull", "firing")
	var storm []testkit.APIAlert
	for i := range 100 {
		storm = append(storm, firingAlert(fmt.Sprintf("Slow%03d", i)))
		storm[i].StartsAt = &d.nodes["node1"].Started
	}
	c.Post(t, storm...)
	d.awaitNotification("oncall", "AlertStorm", "firing")
	d.awaitOutput("node2", "tocsin why Slow099", "oncall is at its limit of 30 messages in 10 min")
	d.nodes["node1"].Kill()
	c.Post(t, firingAlert("Down", "severity", "critical"))
	d.awaitNotification("oncall", "Down", "firing")
	d.await("the limit holds back 71 groups (30 were sent, including DiskFull)", func() bool {
		held, _ := d.nodes["node3"].Metric("tocsin_held_by_limit")
		return held == 71
	})
}
