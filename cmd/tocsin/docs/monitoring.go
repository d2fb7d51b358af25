package docs

import (
	"embed"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

//go:embed rules/*.yml
var ruleFiles embed.FS

//go:embed dashboard.json
var dashboard string

// defaultJobMatcher is the selector in the rule files. It matches both the job name that an
// Alertmanager deployment already has and the natural name for a new one.
const defaultJobMatcher = `job=~"alertmanager|tocsin"`

// validJobName matches the job names that can be put in a selector without escaping.
var validJobName = regexp.MustCompile(`^[^"\\\n{}]{1,200}$`)

// Rules returns a Prometheus rule file that monitors the given scrape job. An empty job matches
// both alertmanager and tocsin.
func Rules(job string) (string, error) {
	if job != "" && !validJobName.MatchString(job) {
		return "", fmt.Errorf("invalid job name %q: it must have at most 200 characters and no quotes, backslashes, braces or newlines", job)
	}
	names, err := ruleFiles.ReadDir("rules")
	if err != nil {
		return "", err
	}
	out := "groups:\n"
	for _, n := range names {
		text, err := ruleFiles.ReadFile("rules/" + n.Name())
		if err != nil {
			return "", err
		}
		head, groups, ok := strings.Cut(string(text), "groups:\n")
		if !ok {
			return "", fmt.Errorf("BUG: %s has no groups", n.Name())
		}
		out += head + groups
	}
	if job != "" {
		out = strings.ReplaceAll(out, defaultJobMatcher, `job="`+job+`"`)
	}
	return out, nil
}

// Dashboard returns a Grafana dashboard as JSON.
func Dashboard() string { return dashboard }

// metricName matches the names of Tocsin's and the Go runtime's metrics.
var metricName = regexp.MustCompile(`\b(?:alertmanager|tocsin|process|go|up)(?:_[a-z0-9_]+)?\b`)

// stringLiteral matches a PromQL string.
var stringLiteral = regexp.MustCompile("\"(?:[^\"\\\\]|\\\\.)*\"|`[^`]*`")

// MetricsIn returns the sorted names of the metrics that a PromQL expression reads. Histogram
// series are reported under their base name.
func MetricsIn(expr string) []string {
	var out []string
	for _, name := range metricName.FindAllString(stringLiteral.ReplaceAllString(expr, ""), -1) {
		for _, ending := range []string{"_bucket", "_sum", "_count"} {
			name = strings.TrimSuffix(name, ending)
		}
		out = append(out, name)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Panel is one query of a Grafana dashboard, with the title of its panel.
type Panel struct{ Title, Expr string }

// Panels returns the queries of a Grafana dashboard, given as JSON.
func Panels(dashboard string) ([]Panel, error) {
	var board struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(dashboard), &board); err != nil {
		return nil, err
	}
	var out []Panel
	for _, p := range board.Panels {
		for _, t := range p.Targets {
			out = append(out, Panel{p.Title, t.Expr})
		}
	}
	return out, nil
}

// unsupportedMetrics maps the Alertmanager metrics that Tocsin does not export to the reason and
// the replacement. A name that ends in _ is a prefix.
func MissingMetrics() map[string]string {
	return map[string]string{
		"alertmanager_alerts_subscriber_channel_writes_total": "there are no channels between posted alerts and groups: tocsin_exchange_lag_seconds shows how fast alerts spread",
		"alertmanager_event_":                       "only with --enable-feature=event-recorder, as in Alertmanager",
		"alertmanager_events_":                      "only with --enable-feature=event-recorder, as in Alertmanager",
		"alertmanager_nflog_gc_duration_seconds":    "the log is part of the replicated state: tocsin_fsm_apply_duration_seconds",
		"alertmanager_nflog_gossip_":                "the log is not gossiped: tocsin_fsm_applied_index shows a node's progress",
		"alertmanager_nflog_maintenance_":           "the log is not written out from time to time but with every change: tocsin_raft_storage_failed",
		"alertmanager_nflog_query_duration_seconds": "a query is a memory lookup",
		"alertmanager_nflog_snapshot_":              "the log is in the state file: tocsin_store_state_bytes",
		"alertmanager_oversize":                     "nothing that is gossiped can be too large: tocsin_overlays_dropped_total counts dropped overlays",
		"alertmanager_silences_gc_":                 "silences are part of the replicated state: tocsin_fsm_commands_total and tocsin_fsm_apply_duration_seconds",
		"alertmanager_silences_gossip_":             "silences are not gossiped: tocsin_fsm_applied_index shows a node's progress",
		"alertmanager_silences_maintenance_":        "silences are not written out from time to time but with every change: tocsin_raft_storage_failed",
		"alertmanager_silences_snapshot_":           "silences are in the state file: tocsin_store_state_bytes",
		"alertmanager_silences_version_index_size":  "the index has no versions: alertmanager_silences_matcher_index_size",
		"alertmanager_tls_transport_":               "gossip has a keyring, not a transport of its own; other traffic between nodes always uses TLS",
	}
}
