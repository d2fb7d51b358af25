//go:build system

package acceptance_test

import (
	"fmt"
	"maps"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

// TestHelpForwarding checks forwarding while a node of each cluster is killed (I23).
func TestHelpForwarding(t *testing.T) {
	t.Parallel()
	d := followTopic(t, "forwarding")
	d.awaitNotification("oncall", "DiskFilling", "firing")
	original, forwarded := d.awaitNotification("oncall", "DatabaseDown", "firing").Alerts[0], d.awaitNotification("noc", "DatabaseDown", "firing").Alerts[0]
	original.Labels["region"] = "eu"
	if !maps.Equal(original.Labels, forwarded.Labels) || len(forwarded.Annotations) > 0 {
		t.Errorf("forwarded %+v, but the target has %+v; want the same labels and no annotations", original, forwarded)
	}
	d.awaitOutput("eu2", "tocsin why DatabaseDown", "Forwarded to global again")
	d.awaitOutput("global1", "tocsin why DatabaseDown", "Forwarded by eu")
	d.awaitOutput("eu2", "tocsin doctor --all", "all forwarding targets accept alerts")

	d.nodes["eu1"].Kill()
	d.nodes["global1"].Kill()
	d.clusters["eu"].Post(t, resolvedAlert("DatabaseDown", "severity", "critical"), firingAlert("PowerLost", "severity", "critical"))
	d.awaitNotification("noc", "DatabaseDown", "resolved")
	d.awaitNotification("noc", "PowerLost", "firing")
	if got := d.messages("noc", "DiskFilling", "firing"); len(got) > 0 {
		t.Errorf("a warning was forwarded: %v", got)
	}
}

// TestHelpForwardingForTeams checks the topic's variant for teams, with one node in each cluster.
func TestHelpForwardingForTeams(t *testing.T) {
	t.Parallel()
	d := followTopic(t, "forwarding", "{region: eu}", "{team: shop}",
		"route: {receiver: noc,", `route: {receiver: noc, routes: [{matchers: [team="shop"], receiver: support}],`,
		"receivers: [{name: noc,", `receivers: [{name: support, webhook_configs: [{url: "https://hooks.example.com/support"}]}, {name: noc,`,
		" --peers global1,global2,global3", "", " --peers eu1,eu2,eu3", "", `, "http://global2:9093", "http://global3:9093"`, "")
	d.awaitNotification("oncall", "DatabaseDown", "firing")
	d.awaitNotification("support", "DatabaseDown", "firing")
	d.await("the metric shows a successful forward", func() bool {
		at, _ := d.nodes["eu1"].Metric(`tocsin_forward_last_success_timestamp_seconds{receiver="global"}`)
		return at > 0
	})
	d.mustRun("global1", "tocsin token create other --role viewer && tocsin token revoke eu --yes")
	d.awaitOutput("eu1", "tocsin doctor", "rejects the token")
}

// forwardAll configures cluster to forward all alerts to the given machine.
func (d *deployment) forwardAll(cluster, to string) {
	d.write(cluster, "alertmanager.yml", "route: {receiver: next, group_wait: 1s, group_interval: 1s}\nreceivers: [{name: next}]\n")
	d.write(cluster, "tocsin.yml", fmt.Sprintf("receivers:\n  next:\n    forward: {to: ['http://%s:9093']}\n", to))
}

// awaitAlerts waits until machine has want alerts, and returns them.
func (d *deployment) awaitAlerts(machine string, want int) (alerts []testkit.APIAlert) {
	d.t.Helper()
	d.await(fmt.Sprintf("%d alerts fire on %s", want, machine), func() bool {
		var err error
		alerts, err = d.nodes[machine].Alerts()
		return err == nil && len(alerts) == want
	})
	return alerts
}

// TestForwardToAlertmanager forwards to an Alertmanager that is down at first. There are more
// alerts than fit into one request.
func TestForwardToAlertmanager(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.forwardAll("eu", "am1")
	d.mustRun("eu1", "tocsin install")
	var firing, resolved []testkit.APIAlert
	for i := range 300 {
		a := firingAlert("Down", "instance", fmt.Sprint(i))
		a.Annotations, a.GeneratorURL = group("summary", "it is down"), "http://prometheus.test/graph"
		firing = append(firing, a)
	}
	d.clusters["eu"].Post(t, firing...)
	d.awaitOutput("eu1", "tocsin why Down", "connection refused")

	d.write("am", "alertmanager.yml", "route: {receiver: none}\nreceivers: [{name: none}]\n")
	o := d.options("am1")
	o.Program = testkit.NeedTool(t, "prometheus-alertmanager")
	d.nodes["am1"] = testkit.StartNode(t, o)
	original, forwarded := d.awaitAlerts("eu1", 300)[0], d.awaitAlerts("am1", 300)[0]
	if !forwarded.StartsAt.Equal(*original.StartsAt) || forwarded.GeneratorURL != original.GeneratorURL || forwarded.Annotations["summary"] != "it is down" {
		t.Errorf("forwarded %+v, but the target has %+v; want the same start, URL and summary", original, forwarded)
	}
	d.awaitOutput("eu1", "tocsin doctor --all", "all forwarding targets accept alerts")
	for i := range 299 {
		resolved = append(resolved, resolvedAlert("Down", "instance", fmt.Sprint(i)))
	}
	d.clusters["eu"].Post(t, resolved...)
	d.awaitAlerts("am1", 1)
}

func TestForwardingLoop(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	for from, to := range map[string]string{"a": "b1", "b": "c1", "c": "a1"} {
		d.forwardAll(from, to)
		d.mustRun(from+"1", "tocsin install")
	}
	d.clusters["a"].Post(t, firingAlert("Down"))
	d.awaitAlerts("c1", 1)
	d.awaitOutput("a1", "tocsin doctor", "forwarded alerts came back")
	if a := d.awaitAlerts("a1", 1)[0]; len(a.Annotations) > 0 {
		t.Errorf("the alert was replaced by its forwarded copy: %+v", a)
	}
	d.write("a", "tocsin.yml", "receivers: {next: {forward: {to: ['http://b1:9093'], labels: {site: a}}}}")
	d.awaitOutput("a1", "tocsin config plan /etc/tocsin/alertmanager.yml", "1 alert would be forwarded to next")
	d.forwardAll("a", "a1")
	d.awaitOutput("a1", "tocsin config apply /etc/tocsin/alertmanager.yml", "is a node of this cluster")

	d.clusters["a"].Post(t, resolvedAlert("Down"))
	for _, machine := range []string{"c1", "b1", "a1"} {
		d.awaitAlerts(machine, 0)
	}
}
