package testkit

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// metricName matches the names of Tocsin's and the Go runtime's metrics.
var metricName = regexp.MustCompile(`\b(?:alertmanager|tocsin|process|go|up)(?:_[a-z0-9_]+)?\b`)

// stringLiteral matches a PromQL string.
var stringLiteral = regexp.MustCompile("\"(?:[^\"\\\\]|\\\\.)*\"|`[^`]*`")

// MetricsIn returns the sorted names of the metrics that a PromQL expression reads. Histogram
// series are reported under their base name.
func MetricsIn(expr string) []string {
	var out []string
	for _, name := range metricName.FindAllString(stringLiteral.ReplaceAllString(expr, ""), -1) {
		for _, suffix := range []string{"_bucket", "_sum", "_count"} {
			name = strings.TrimSuffix(name, suffix)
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
