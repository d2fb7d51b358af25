package acceptance_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

func (d *deployment) awaitView(machine, path, text string) {
	d.t.Helper()
	d.await("the page "+path+" has "+text, func() bool { return strings.Contains(d.nodes[machine].Get(path).Body, text) })
}

// TestHelpEscalation checks escalation while a node is killed (I22), and then a fallback without a
// quorum.
func TestHelpEscalation(t *testing.T) {
	t.Parallel()
	d := followTopic(t, "escalation")
	c := d.clusters["node"]
	c.Post(t, firingAlert("Ignored"))
	d.awaitOutput("node2", "tocsin why Ignored", "Escalates to leads in 1")
	d.awaitView("node3", "/", "escalates to leads in")

	d.write("node", "tocsin.yml", "receivers: {oncall: {escalate: [{after: 1s, to: leads}], fallback: {after: 2s, to: sms}}}")
	d.awaitOutput("node2", "tocsin config plan /etc/tocsin/alertmanager.yml", "leads would be notified at once of groups that nobody has acknowledged: 1")
	d.nodes["node1"].Kill()
	d.await("the two others take the configuration", func() bool { return d.nodes["node2"].HTTPReload().Code == http.StatusOK })
	if m := d.awaitNotification("leads", "Ignored", "firing"); m.CommonAnnotations["escalation"] == "" {
		t.Errorf("the message does not say why: %+v", m)
	}
	d.awaitOutput("node3", "tocsin why Ignored", "Webhook of receiver leads notified")

	d.sinks["oncall"].RespondWith(http.StatusServiceUnavailable)
	d.nodes["node2"].Kill()
	c.Post(t, firingAlert("Refused"), resolvedAlert("Ignored"))
	d.awaitNotification("sms", "Refused", "firing")
	d.awaitNotification("leads", "Ignored", "resolved")
	if acked, ignored := d.messages("leads", "DiskFull", "firing"), d.messages("leads", "Ignored", "firing"); len(acked) > 0 || len(ignored) > 1 {
		t.Errorf("leads got %v of what was acknowledged, and %v of what was not", acked, ignored)
	}
}

// The rate limit applies to the whole cluster, even if a node dies during the storm.
func TestHelpLimit(t *testing.T) {
	t.Parallel()
	d := followTopic(t, "escalation")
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
	d.await("71 groups wait: DiskFull and 29 others were sent", func() bool {
		held, _ := d.nodes["node3"].Metric("tocsin_held_by_limit")
		return held == 71
	})
}

// TestHelpHeartbeats checks heartbeats from a real Prometheus while a node is killed (I21).
func TestHelpHeartbeats(t *testing.T) {
	t.Parallel()
	prometheus := testkit.NeedTool(t, "prometheus")
	d := followTopic(t, "heartbeats", "every: 1m", "every: 2s")
	d.awaitOutput("node3", "tocsin heartbeat list", "nightly-backup ok")
	d.awaitNotification("snitch", "TocsinPing", "firing")
	d.write("node", "rules.yml", "groups: [{name: all, rules: [{alert: Watchdog, expr: vector(1)}]}]")
	d.write("node", "prometheus.yml", `{global: {evaluation_interval: 1s, external_labels: {cluster: eu}}, rule_files: [rules.yml],
alerting: {alertmanagers: [{static_configs: [{targets: ["node1:9093", "node2:9093", "node3:9093"]}]}]}}`)
	source := testkit.Start(t, testkit.Spec{Name: "prometheus", Dir: d.path("node", ""), Quiet: true, Argv: []string{
		prometheus, "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--rules.alert.resend-delay=1s", "--web.listen-address=" + testkit.Loopback() + ":9090",
	}})
	d.awaitOutput("node2", "tocsin heartbeat list", "prometheus cluster=eu ok")
	d.mustRun("node1", "sed -i 's/after: 10m/after: 8s/' /etc/tocsin/tocsin.yml && tocsin config apply /etc/tocsin/alertmanager.yml")

	d.nodes["node1"].Kill()
	source.Kill()
	if m := d.awaitNotification("oncall", "HeartbeatLost", "firing"); m.CommonLabels["cluster"] != "eu" || !strings.Contains(m.CommonAnnotations["description"], " from http://") {
		t.Errorf("the notification is %+v", m)
	}
	d.awaitOutput("node2", "tocsin status", "no pings are sent to snitch")
	d.awaitView("node3", "/cluster", `class="bad">lost`)
	pings := len(d.sinks["snitch"].Accepted())
	d.mustRun("node3", "tocsin heartbeat forget prometheus cluster=eu")
	d.awaitNotification("oncall", "HeartbeatLost", "resolved")
	d.await("pings go on", func() bool { return len(d.sinks["snitch"].Accepted()) > pings })
	d.awaitOutput("node2", "tocsin audit list", "heartbeat.forget")
	if out, _ := d.run("node2", "tocsin deliveries; tocsin alert query -A"); strings.Contains(out, "TocsinPing") || strings.Contains(out, "__heartbeat__") {
		t.Errorf("pings or beats are listed:\n%s", out)
	}
}
