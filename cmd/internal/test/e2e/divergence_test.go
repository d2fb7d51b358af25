//go:build system

package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/cmd/tocsin/docs"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

// TestDivergence alters a silence in the state file of one node (I5). All nodes must report that
// node as diverged, the shipped alerting rule must fire in a real Prometheus, and the steps in
// `tocsin help recover` must repair the node.
func TestDivergence(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "comparing the states of nodes")
	hook := testkit.NewSink(t, "hook")
	config := "route: { receiver: hook, group_by: [alertname], group_wait: 0s }\n" +
		"receivers: [{ name: hook, webhook_configs: [{ url: '" + hook.URL + "' }] }]\n"
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config})
	prom := monitorCluster(t, c)
	victim := c.Nodes[2]
	silence := victim.MustSilence(t, testkit.NewSilence("service", "original", time.Hour))
	victim.Terminate(t, 15*time.Second)
	fsmtest.AlterSilence(t, filepath.Join(victim.Dir, "state.db"), func(s *model.Silence) { s.MatcherSets[0][0].Value = "modified" })
	victim.Restart(t)

	const problem, repair = "state of n3 differs from the majority", "start it with an empty data directory"
	awaitStatus := func(diverged bool) {
		t.Helper()
		for _, n := range c.Nodes {
			var out string
			var err error
			if !testkit.Eventually(time.Minute, 500*time.Millisecond, func() bool {
				out, err = runTocsin(t, "status", "--address", n.AdminAddress())
				return err == nil && strings.Contains(out, "DIVERGED") == diverged
			}) {
				t.Fatalf("status of %s, want diverged = %v: %v\n%s", n.Name, diverged, err, out)
			}
		}
	}
	awaitStatus(true)
	healthy := c.Nodes[0]
	outputs := map[string]string{"the web UI": healthy.Get("/").Body}
	outputs["status"], _ = runTocsin(t, "status", "--address", healthy.AdminAddress())
	outputs["doctor"], _ = runTocsin(t, "doctor", "--address", healthy.AdminAddress())
	outputs["status -o json"], _ = runTocsin(t, "status", "-o", "json", "--address", healthy.AdminAddress())
	for name, out := range outputs {
		if !strings.Contains(out, problem) || !strings.Contains(out, repair) {
			t.Errorf("%s does not name the diverged node or the repair:\n%s", name, out)
		}
	}
	var firing map[string]time.Time
	if !testkit.Eventually(time.Minute, 200*time.Millisecond, func() bool {
		firing = prom.firing(t)
		return !firing["TocsinStateDiffers/n3"].IsZero()
	}) || len(firing) != 1 {
		t.Errorf("firing: %v, want only TocsinStateDiffers for n3", firing)
	}

	// Each group ranks the senders differently, so the altered node is first for some groups.
	var alerts []testkit.APIAlert
	for i := range 30 {
		alerts = append(alerts, testkit.APIAlert{Labels: map[string]string{"alertname": fmt.Sprint("a", i)}})
	}
	c.Post(t, alerts...)
	testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool { return len(hook.Accepted()) >= len(alerts) })
	senders := make(map[*testkit.Node]int)
	for _, a := range hook.Accepted() {
		senders[c.Sender(a.Message)]++
	}
	if got := len(hook.Accepted()); got != len(alerts) || senders[victim] == 0 {
		t.Errorf("%d notifications for %d groups, %d of them from the altered node; want one per group, and some from that node", got, len(alerts), senders[victim])
	}

	victim.Terminate(t, 15*time.Second)
	noError(t, os.Rename(victim.Dir, filepath.Join(t.TempDir(), "old")))
	noError(t, os.Mkdir(victim.Dir, 0o700))
	victim.WriteConfig(t, config)
	victim.Restart(t)
	c.AwaitVoters(t, 3, 30*time.Second)
	awaitStatus(false)
	if s, err := victim.Silence(silence); err != nil || s.Matchers[0].Value != "original" {
		t.Errorf("the silence after the repair: %+v, %v; want the original matcher", s, err)
	}
	if v, ok := victim.Metric("tocsin_state_differs"); !ok || v != 0 {
		t.Errorf("tocsin_state_differs after the repair: %v, %v; want 0", v, ok)
	}
}

// monitorCluster starts a Prometheus that scrapes the nodes every second, with the shipped rules.
func monitorCluster(t testing.TB, c *testkit.Cluster) *prometheus {
	t.Helper()
	shipped, err := docs.Rules("")
	if err != nil {
		t.Fatal(err)
	}
	config := "global: { scrape_interval: 1s, evaluation_interval: 1s }\nrule_files: [rules.yml]\nscrape_configs:\n- job_name: tocsin\n  static_configs:\n"
	for _, n := range c.Nodes {
		config += fmt.Sprintf("  - { targets: [%q], labels: { node: %s } }\n", strings.TrimPrefix(n.Base, "http://"), n.Name)
	}
	return launchPrometheus(t, testkit.Loopback()+":9090", config, shipped)
}
