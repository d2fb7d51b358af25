package docs

import (
	"embed"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

//go:embed rules/*.yml
var ruleFiles embed.FS

//go:embed dashboard.json
var dashboard string

// defaultJobMatcher is the selector in the rule files. It matches both the job name that an
// Alertmanager deployment already has and the natural name for a new one.
const defaultJobMatcher = `job=~"alertmanager|tocsin"`

// Rules returns a Prometheus rule file that monitors the given scrape job. An empty job matches
// both alertmanager and tocsin.
func Rules(job string) (string, error) { return joinRules(job, "alertmanager.yml", "tocsin.yml") }

// RulesWithoutMixin is like Rules, but omits the alerts that Alertmanager's mixin also defines.
func RulesWithoutMixin(job string) (string, error) { return joinRules(job, "tocsin.yml") }

func joinRules(job string, names ...string) (string, error) {
	// The name goes into a selector without escaping.
	if utf8.RuneCountInString(job) > 200 || strings.ContainsAny(job, "\"\\\n{}") {
		return "", fmt.Errorf("invalid job name %q: it must have at most 200 characters and no quotes, backslashes, braces or newlines", job)
	}
	out := "groups:\n"
	for _, name := range names {
		text, err := ruleFiles.ReadFile("rules/" + name)
		if err != nil {
			return "", err
		}
		head, groups, ok := strings.Cut(string(text), "groups:\n")
		if !ok {
			return "", fmt.Errorf("BUG: %s has no groups", name)
		}
		out += head + groups
	}
	if job != "" {
		out = strings.ReplaceAll(out, defaultJobMatcher, `job="`+job+`"`)
	}
	return out, nil
}

// PrometheusRule wraps a rule file in a prometheus-operator resource named tocsin, with the given
// Kubernetes labels. The resource has no namespace.
func PrometheusRule(rules string, labels map[string]string) string {
	var b strings.Builder
	b.WriteString("apiVersion: monitoring.coreos.com/v1\nkind: PrometheusRule\nmetadata:\n  name: tocsin\n")
	if len(labels) > 0 {
		b.WriteString("  labels:\n")
	}
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		fmt.Fprintf(&b, "    %q: %q\n", name, labels[name])
	}
	b.WriteString("spec:\n")
	for line := range strings.Lines(rules) {
		b.WriteString("  " + line)
	}
	return b.String()
}

// Dashboard returns a Grafana dashboard as JSON.
func Dashboard() string { return dashboard }
