//go:build system

package e2e_test

import (
	"bufio"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"gopkg.in/yaml.v3"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/cmd/tocsin/docs"
)

// scrape reads all metrics of a node.
func scrape(t testing.TB, n *testkit.Node) map[string]*dto.MetricFamily {
	t.Helper()
	r := n.Get("/metrics")
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(r.Body))
	if err != nil || len(families) < 50 {
		t.Fatalf("%s exports %d metric families (%v), want at least 50", n.Name, len(families), err)
	}
	return families
}

// startActiveCluster starts two nodes, and waits until they export the metrics that appear only
// after some activity.
func startActiveCluster(t testing.TB) *testkit.Cluster {
	t.Helper()
	hook := testkit.NewSink(t, "hook")
	c := testkit.StartCluster(t, 2, testkit.NodeOptions{Config: "route: { receiver: hook, group_wait: 0s, group_interval: 1s }\n" +
		"receivers: [{ name: hook, webhook_configs: [{ url: '" + hook.URL + "' }] }]\n"})
	c.AwaitVoters(t, 2, 10*time.Second)
	c.Post(t, testkit.APIAlert{Labels: map[string]string{"alertname": "watched"}})
	if !testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool { return len(hook.Accepted()) > 0 }) {
		t.Fatal("no notification was sent")
	}
	seen := testkit.Eventually(30*time.Second, 100*time.Millisecond, func() bool {
		_, pings := c.Nodes[0].Metric("alertmanager_cluster_pings_seconds_count")
		_, clocks := c.Nodes[0].Metric("tocsin_clock_skew_seconds")
		_, lag := c.Nodes[0].Metric("tocsin_raft_peer_lag_entries")
		_, broken := c.Nodes[0].Metric("tocsin_node_cannot_notify") // appears after 10 s
		return pings && clocks && lag && broken
	})
	if !seen {
		t.Fatal("the metrics for pings, clock skew, replication lag and broken nodes did not all appear")
	}
	return c
}

// TestMetrics compares a node's metrics with Alertmanager's, and with those that the shipped rules
// and dashboard use.
func TestMetrics(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "these metrics")
	families := scrape(t, startActiveCluster(t).Nodes[0])
	t.Run("same as Alertmanager", func(t *testing.T) { checkUpstreamMetrics(t, families) })
	t.Run("read by rules and dashboard", func(t *testing.T) { checkQueriedMetrics(t, families) })
	t.Run("number of series", func(t *testing.T) {
		for name, f := range families {
			limit := 150
			if name == "alertmanager_notifications_failed_total" {
				limit = 18 * 13 // as in Alertmanager 0.35: every integration with every reason
			}
			if n := len(f.GetMetric()); n > limit {
				t.Errorf("%s has %d series on an almost idle node, want at most %d", name, n, limit)
			}
		}
	})
}

// checkUpstreamMetrics checks that each Alertmanager metric is either exported with the same labels
// or listed as unsupported.
func checkUpstreamMetrics(t *testing.T, families map[string]*dto.MetricFamily) {
	list, err := os.Open("../../../tocsin/docs/testdata/alertmanager.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer list.Close()
	unsupported, used, count := unsupportedMetrics(), map[string]bool{}, 0
	for lines := bufio.NewScanner(list); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "#") {
			continue
		}
		count++
		words := strings.Fields(lines.Text())
		matchedPrefix := ""
		for prefix := range unsupported {
			if words[0] == prefix || strings.HasPrefix(words[0], prefix) {
				matchedPrefix, used[prefix] = prefix, true
			}
		}
		f := families[words[0]]
		switch {
		case f == nil && matchedPrefix == "":
			t.Errorf("%s is neither exported nor listed as unsupported", words[0])
		case f != nil && matchedPrefix != "":
			t.Errorf("%s is exported but listed as unsupported", words[0])
		case f != nil:
			checkSameLabels(t, f, words[1:])
		}
	}
	if count < 90 || len(used) != len(unsupported) {
		t.Errorf("Alertmanager's list has %d metrics, want at least 90; entries of unsupportedMetrics that match none: %v", count, slices.DeleteFunc(slices.Sorted(maps.Keys(unsupported)), func(p string) bool { return used[p] }))
	}
}

func checkSameLabels(t *testing.T, f *dto.MetricFamily, want []string) {
	t.Helper()
	for _, m := range f.GetMetric() {
		var got []string
		for _, l := range m.GetLabel() {
			got = append(got, l.GetName())
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s has the labels %v, Alertmanager's has %v", f.GetName(), got, want)
			return
		}
	}
}

// absentMetrics are used by rules or panels, but not exported by this test's node.
var absentMetrics = map[string]string{
	"up":                     "made by the scraping Prometheus",
	"tocsin_receiver_broken": "only with a broken receiver",
	"tocsin_team_config_ok":  "only with teams",
	"tocsin_silence_reminder_timestamp_seconds":   "only with a long silence",
	"tocsin_certificate_expiry_timestamp_seconds": "only with --cluster.tls-config",
}

// checkQueriedMetrics checks that every metric used by a rule or a panel exists.
func checkQueriedMetrics(t *testing.T, families map[string]*dto.MetricFamily) {
	queriedBy := map[string]string{}
	for _, expr := range ruleExpressions(t) {
		for _, metric := range testkit.MetricsIn(expr) {
			queriedBy[metric] = "a rule"
		}
	}
	panels, err := testkit.Panels(docs.Dashboard())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range panels {
		for _, metric := range testkit.MetricsIn(p.Expr) {
			queriedBy[metric] = "the panel " + p.Title
		}
	}
	if len(queriedBy) < 35 {
		t.Errorf("only %d metrics are read: %v", len(queriedBy), queriedBy)
	}
	for metric, source := range queriedBy {
		switch _, wantAbsent := absentMetrics[metric]; {
		case families[metric] == nil && !wantAbsent:
			t.Errorf("%s reads %s, which does not exist", source, metric)
		case families[metric] != nil && wantAbsent:
			t.Errorf("%s is exported, but listed in absentMetrics: %s", metric, absentMetrics[metric])
		}
	}
}

func ruleExpressions(t *testing.T) []string {
	text, err := docs.Rules("")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Groups []struct{ Rules []struct{ Expr string } }
	}
	if err := yaml.Unmarshal([]byte(text), &file); err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			out = append(out, r.Expr)
		}
	}
	return out
}

// unsupportedMetrics maps the Alertmanager metrics that Tocsin does not export to the reason and
// the replacement. A name that ends in _ is a prefix.
func unsupportedMetrics() map[string]string {
	return map[string]string{
		"alertmanager_alerts_subscriber_channel_writes_total": "there are no channels between posted alerts and groups: tocsin_exchange_lag_seconds shows how fast alerts spread",
		"alertmanager_event_":                       "only with --enable-feature=event-recorder, as in Alertmanager",
		"alertmanager_events_":                      "only with --enable-feature=event-recorder, as in Alertmanager",
		"alertmanager_nflog_gc_duration_seconds":    "the log is part of the replicated state: tocsin_fsm_apply_duration_seconds",
		"alertmanager_nflog_gossip_":                "the log is not gossiped: tocsin_raft_applied_index shows a node's progress",
		"alertmanager_nflog_maintenance_":           "the log is written with every change, not periodically: tocsin_raft_storage_failed",
		"alertmanager_nflog_query_duration_seconds": "a query is a memory lookup",
		"alertmanager_nflog_snapshot_":              "the log is in the state file: tocsin_store_state_bytes",
		"alertmanager_oversize":                     "nothing that is gossiped can be too large: tocsin_overlays_dropped_total counts dropped overlays",
		"alertmanager_silences_gc_":                 "silences are part of the replicated state: tocsin_fsm_commands_total and tocsin_fsm_apply_duration_seconds",
		"alertmanager_silences_gossip_":             "silences are not gossiped: tocsin_raft_applied_index shows a node's progress",
		"alertmanager_silences_maintenance_":        "silences are written with every change, not periodically: tocsin_raft_storage_failed",
		"alertmanager_silences_snapshot_":           "silences are in the state file: tocsin_store_state_bytes",
		"alertmanager_silences_version_index_size":  "the index has no versions: alertmanager_silences_matcher_index_size",
		"alertmanager_tls_transport_":               "gossip has a keyring, not a transport of its own; other traffic between nodes always uses TLS",
	}
}
