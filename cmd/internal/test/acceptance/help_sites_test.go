//go:build system

package acceptance_test

import (
	"strings"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

// TestHelpThreeSites checks that the cluster keeps notifying after losing two of five nodes. It
// adds no latency between the sites, because the simulation covers that.
func TestHelpThreeSites(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("node", "alertmanager.yml", `route: {receiver: oncall, group_by: [alertname], group_wait: 30s, group_interval: 5m}
receivers: [{name: oncall, webhook_configs: [{url: "https://hooks.example.com/oncall"}]}]`)
	d.follow("sites#three-sites")
	d.awaitNotification("oncall", "DatabaseDown", "firing")
	d.nodes["node1"].Kill()
	d.nodes["node2"].Kill()
	d.clusters["node"].Post(t, firingAlert("SiteDown"))
	d.awaitNotification("oncall", "SiteDown", "firing")
	d.awaitOutput("node5", "tocsin status", "held, but 2 nodes unreachable: 3 of 5 nodes up")
}

// TestHelpTwoSites checks that each notification is sent once while a site fails and returns (I24).
func TestHelpTwoSites(t *testing.T) {
	t.Parallel()
	d := followTopic(t, "sites#two-sites", "after: 1m", "after: 10s")
	checkSentBy := func(cluster, status string, a testkit.APIAlert) {
		t.Helper()
		d.clusters["eu"].Post(t, a)
		d.clusters["us"].Post(t, a)
		if m := d.awaitNotification("oncall", a.Labels["alertname"], status); !strings.HasPrefix(m.ExternalURL, "http://"+cluster) {
			t.Errorf("%v was sent by %s, want %s", m, m.ExternalURL, cluster)
		}
	}
	d.awaitOutput("us1", "tocsin doctor --all", "eu is connected, and has the same routes and receivers")
	checkSentBy("eu", "firing", firingAlert("Before", "region", "eu"))
	checkSentBy("us", "firing", firingAlert("West", "region", "us"))
	d.awaitOutput("us2", "tocsin why Before", "Webhook notified by partner eu")
	d.awaitOutput("us2", "tocsin status", "Partner eu is connected; groups left to it: 1")
	d.mustRun("eu1", "tocsin silence add Quiet -d 1h -c maintenance")
	d.awaitOutput("us1", "tocsin audit list", "partner:eu")

	for _, n := range d.clusters["eu"].Nodes {
		n.Kill()
	}
	d.clusters["us"].Post(t, firingAlert("Quiet", "region", "eu"))
	checkSentBy("us", "firing", firingAlert("During", "region", "eu"))
	d.await("the Cluster page shows the takeover", func() bool {
		return strings.Contains(d.nodes["us3"].Get("/cluster").Body, "groups taken over from it: 3")
	})
	if taken, _ := d.nodes["us3"].Metric("tocsin_partner_taken_over"); taken != 1 {
		t.Errorf("tocsin_partner_taken_over = %v, want 1", taken)
	}

	for _, n := range d.clusters["eu"].Nodes {
		n.Relaunch(t)
	}
	for _, n := range d.clusters["eu"].Nodes {
		n.AwaitServing(t)
	}
	d.clusters["eu"].Post(t, firingAlert("During", "region", "eu"))
	for _, n := range d.clusters["us"].Nodes {
		d.awaitOutput(n.Name, "tocsin status", "eu is connected")
	}
	checkSentBy("eu", "resolved", resolvedAlert("During", "region", "eu"))
	if got := d.sinks["oncall"].Accepted(); len(got) != 4 {
		t.Errorf("%d notifications, want 4: %v", len(got), got)
	}
}
