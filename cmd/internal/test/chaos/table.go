//go:build linux

package chaos

import (
	"fmt"
	"slices"
	"strings"
)

// Table formats results as Markdown, with one line per scenario. Alertmanager's figures follow
// Tocsin's in brackets.
func Table(results []Result) string {
	var b strings.Builder
	b.WriteString("| scenario | groups | missed | duplicates | false resolves | missed resolves | first notification, median / longest, s | POST p99, ms |\n")
	b.WriteString("|---|---|---|---|---|---|---|---|\n")
	for _, c := range compare(results) {
		writeLine(&b, c.scenario, 1, c.tocsin.cells(), c.alertmanager.cells())
	}
	return b.String()
}

// DefaultsTable is like [Table], but has only the scenarios at the default timings, and only their
// main figures.
func DefaultsTable(results []Result) string {
	var b strings.Builder
	b.WriteString("| fault, at default timings | missed | duplicates | slowest first notification, s |\n")
	b.WriteString("|---|---|---|---|\n")
	for _, c := range compare(results) {
		if c.kind == DefaultTimings {
			writeLine(&b, strings.TrimPrefix(c.scenario, defaultsPrefix), 0, c.tocsin.mainCells(), c.alertmanager.mainCells())
		}
	}
	return b.String()
}

// FiringsTable is like [Table], but has only the scenarios with flapping alerts, and counts firings
// instead of groups.
func FiringsTable(results []Result) string {
	var b strings.Builder
	b.WriteString("| scenario | firings | lost | late | messages |\n")
	b.WriteString("|---|---|---|---|---|\n")
	for _, c := range compare(results) {
		if c.kind == FlappingAlerts {
			writeLine(&b, c.scenario, 1, c.tocsin.firingCells(), c.alertmanager.firingCells())
		}
	}
	return b.String()
}

// comparison holds the results of one scenario. The result of a system that did not run it is nil.
type comparison struct {
	scenario, kind       string
	tocsin, alertmanager *Result
}

// compare groups results by scenario, in the order of each scenario's first result.
func compare(results []Result) []comparison {
	var out []comparison
	for _, r := range results {
		i := slices.IndexFunc(out, func(c comparison) bool { return c.scenario == r.Scenario })
		if i < 0 {
			i = len(out)
			out = append(out, comparison{scenario: r.Scenario, kind: r.Kind})
		}
		if r.System == Tocsin {
			out[i].tocsin = &r
		} else {
			out[i].alertmanager = &r
		}
	}
	return out
}

// writeLine writes a line of a table. The cells of either system may be nil. shared is the number
// of leading cells that are the same for both systems, and are written once.
func writeLine(b *strings.Builder, name string, shared int, tocsin, alertmanager []string) {
	fmt.Fprintf(b, "| %s |", name)
	for i := range max(len(tocsin), len(alertmanager)) {
		switch {
		case tocsin == nil:
			fmt.Fprintf(b, " [%s] |", alertmanager[i])
		case alertmanager == nil || i < shared:
			fmt.Fprintf(b, " %s |", tocsin[i])
		default:
			fmt.Fprintf(b, " %s [%s] |", tocsin[i], alertmanager[i])
		}
	}
	b.WriteByte('\n')
}

// cells returns the figures for the table, or nil if r is nil.
func (r *Result) cells() []string {
	if r == nil {
		return nil
	}
	if r.Err != nil {
		return []string{"did not run", "", "", "", "", "", ""}
	}
	v := r.Verdict
	p50, longest := v.Delays(Span{-1, forever})
	duplicates := fmt.Sprint(len(v.Duplicates))
	if v.SameID > 0 {
		duplicates += fmt.Sprintf(" (%d same ID)", v.SameID)
	}
	return []string{
		fmt.Sprint(v.Groups), fmt.Sprint(len(v.Missed)), duplicates, fmt.Sprint(len(v.FalseResolves)), fmt.Sprint(len(v.Unresolved)),
		fmt.Sprintf("%.1f / %.1f", p50, longest), fmt.Sprintf("%.0f", r.Posts.P99*1000),
	}
}

// mainCells returns the figures for [DefaultsTable], or nil if r is nil.
func (r *Result) mainCells() []string {
	if r == nil {
		return nil
	}
	if r.Err != nil {
		return []string{"did not run", "", ""}
	}
	v := r.Verdict
	_, longest := v.Delays(Span{-1, forever})
	return []string{fmt.Sprint(len(v.Missed)), fmt.Sprint(len(v.Duplicates)), fmt.Sprintf("%.1f", longest)}
}

// firingCells returns the figures for [FiringsTable], or nil if r is nil.
func (r *Result) firingCells() []string {
	if r == nil {
		return nil
	}
	if r.Err != nil {
		return []string{"did not run", "", "", ""}
	}
	v := r.Verdict
	return []string{fmt.Sprint(v.Firings), fmt.Sprint(len(v.Lost)), fmt.Sprint(len(v.Late)), fmt.Sprint(v.Messages)}
}

// String formats the result as one log line.
func (r Result) String() string {
	c := r.cells()
	s := fmt.Sprintf("%-12s %s: groups %s, missed %s, duplicates %s, false resolves %s, missed resolves %s, first %s s, POST p99 %s ms",
		r.System, r.Scenario, c[0], c[1], c[2], c[3], c[4], c[5], c[6])
	if len(r.Violations) > 0 && r.System == Tocsin {
		s += "; FAILED: " + strings.Join(r.Violations, "; ")
	}
	return s
}
