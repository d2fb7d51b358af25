//go:build system

package acceptance_test

import (
	"strings"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

// TestHelpHeartbeats checks heartbeats from a real Prometheus while a node is killed (I21).
func TestHelpHeartbeats(t *testing.T) {
	t.Parallel()
	prometheus := testkit.NeedTool(t, "prometheus")
	d := followTopic(t, "heartbeats", "every: 1m", "every: 2s")
	d.install(strings.Fields(allNodes))
	d.mustRun("node1", findInTopic(t, "heartbeats", `(?m)^    (tocsin heartbeat call .+)`))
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
		t.Errorf("notification = %+v, want cluster=eu and the source's URL in the description", m)
	}
	// Once its last source is forgotten, the heartbeat as a whole is lost after the same time. With
	// 8s, the pings would resume only briefly.
	d.clusters["node"].AwaitVoters(t, 3, waitTimeout)
	d.mustRun("node3", "sed -i 's/after: 8s/after: 10m/' /etc/tocsin/tocsin.yml && tocsin config apply /etc/tocsin/alertmanager.yml")
	d.awaitOutput("node2", "tocsin status", "no pings are sent to snitch")
	d.awaitView("node3", "/cluster", `class="bad">lost`)
	pings := len(d.sinks["snitch"].Accepted())
	d.mustRun("node3", "tocsin heartbeat forget prometheus cluster=eu")
	d.awaitNotification("oncall", "HeartbeatLost", "resolved")
	d.await("pings resume", func() bool { return len(d.sinks["snitch"].Accepted()) > pings })
	d.awaitOutput("node2", "tocsin audit list", "heartbeat.forget")
	if out, _ := d.run("node2", "tocsin deliveries; tocsin alert query -A"); strings.Contains(out, "TocsinPing") || strings.Contains(out, "__heartbeat__") {
		t.Errorf("pings or heartbeats appear among the deliveries or alerts:\n%s", out)
	}
}
