//go:build system

package app_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cmd/internal/test/testkit"
)

// Prometheus scrapes the three instances in turn, each every scrapeEvery steps.
const (
	step        = 5 * time.Second
	scrapeEvery = 3
)

// series holds the samples of one metric by instance. Each step has a value, "_" if there was no
// scrape, or "stale" if the metric was missing.
type series [3][]string

// scrape scrapes the instance whose turn it is.
func (s *series) scrape(n int, tc *testCluster, gatherers []prometheus.Gatherer, metric string) {
	for i := range tc.nodes {
		scraped := "_"
		if n%scrapeEvery == i {
			scraped = valueOf(tc.t, gatherers[i], metric)
		}
		s[i] = append(s[i], scraped)
	}
}

// last returns the latest sample of an instance.
func (s *series) last(i int) string {
	for n := len(s[i]) - 1; ; n-- {
		if s[i][n] != "_" {
			return s[i][n]
		}
	}
}

func valueOf(t *testing.T, g prometheus.Gatherer, metric string) string {
	t.Helper()
	families, err := g.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == metric {
			return fmt.Sprintf("%.0f", f.GetMetric()[0].GetGauge().GetValue())
		}
	}
	return "stale"
}

// TestConfigNotSyncedStaysSilent checks that rolling out configurations does not trigger the common
// alerting rule that compares the nodes' configuration hashes. It applies a hundred versions to
// three busy nodes, scrapes them as Prometheus does, and evaluates the rule with promtool at every
// step.
func TestConfigNotSyncedStaysSilent(t *testing.T) {
	promtool := testkit.NeedTool(t, "promtool")
	var hashes, revs series
	synctest.Test(t, func(t *testing.T) { hashes, revs = scrapeApplies(t, 100) })
	for i := range hashes {
		if last := hashes.last(i); last == "stale" || last != hashes.last(0) {
			t.Errorf("after the last apply, instance %d has the hash %s, want %s as on instance 0", i, last, hashes.last(0))
		}
	}
	if out, err := evaluateRule(t, promtool, hashes); err != nil {
		t.Errorf("the alerting rule fired: %v\n%s", err, out)
	}
	// The revisions differ in the same scrapes, which shows that the rule can fire.
	if out, err := evaluateRule(t, promtool, revs); err == nil {
		t.Errorf("the rule does not fire when instances differ:\n%s", out)
	}
}

// scrapeApplies applies versions to a cluster, and scrapes it until it is idle again.
func scrapeApplies(t *testing.T, applies int) (hashes, revs series) {
	var gatherers []prometheus.Gatherer
	tc := newTestClusterWith(t, 3, func(n *testNode) {
		r := prometheus.NewRegistry()
		n.opts.Registerer = r // with a Gatherer, the node would use a registry of its own
		gatherers = append(gatherers, r)
	})
	rng := rand.New(rand.NewPCG(1, 2))
	begin := time.Now()
	idleSteps := 0 // steps since the last apply
	done := 0
	for n := 0; idleSteps < 40; n++ {
		until := begin.Add(time.Duration(n) * step)
		for done < applies && n > 10 {
			wait := time.Duration(rng.Int64N(int64(9 * time.Second)))
			if time.Now().Add(wait).After(until) {
				break
			}
			time.Sleep(wait)
			applyNthConfig(t, tc.nodes[rng.IntN(3)], done)
			done++
			tc.post(fmt.Sprintf(`{"alertname":"Load%d"}`, done), time.Now().Add(time.Hour))
		}
		if done == applies {
			idleSteps++
		}
		time.Sleep(time.Until(until))
		hashes.scrape(n, tc, gatherers, "alertmanager_config_hash")
		revs.scrape(n, tc, gatherers, "tocsin_config_rev")
	}
	return hashes, revs
}

func applyNthConfig(t *testing.T, n *testNode, nth int) {
	t.Helper()
	body, err := json.Marshal(map[string]string{"yaml": fmt.Sprintf("# %d\n%s", nth, testConfig)})
	if err != nil {
		t.Fatal(err)
	}
	if w := n.do(http.MethodPost, "/api/tocsin/v1/config", string(body)); w.Code != http.StatusOK {
		t.Fatalf("apply %d on %s: %d %s", nth, n.ip, w.Code, w.Body)
	}
}

// evaluateRule runs promtool to check that the rule stays silent over the series.
func evaluateRule(t *testing.T, promtool string, scraped series) (string, error) {
	t.Helper()
	rule, err := filepath.Abs("testdata/not_synced.yml")
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "rule_files: [%q]\nevaluation_interval: %s\ntests:\n  - interval: %s\n    input_series:\n", rule, step, step)
	for i := range scraped {
		fmt.Fprintf(&b, "      - series: alertmanager_config_hash{instance=\"%d\"}\n        values: %q\n", i, strings.Join(scraped[i], " "))
	}
	b.WriteString("    alert_rule_test:\n")
	for n := range scraped[0] {
		fmt.Fprintf(&b, "      - {eval_time: %s, alertname: PrometheusAlertmanagerConfigNotSynced, exp_alerts: []}\n", time.Duration(n)*step)
	}
	file := filepath.Join(t.TempDir(), "test.yml")
	if err := os.WriteFile(file, []byte(b.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", file).CombinedOutput()
	return string(out), err
}
