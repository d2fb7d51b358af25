package docs

import (
	"embed"
	"fmt"
	"regexp"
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
