//go:build linux

package chaos

import (
	"fmt"
	"strings"
)

// Table formats results as Markdown, with one line per scenario. Alertmanager's figures follow
// Tocsin's in brackets.
func Table(results []Result) string {
	var b strings.Builder
	b.WriteString("| scenario | groups | missed | duplicates | false resolves | missed resolves | first notification, median / longest, s | POST p99, ms |\n")
	b.WriteString("|---|---|---|---|---|---|---|---|\n")
	done := map[string]bool{}
	for _, r := range results {
		if done[r.Scenario] {
			continue
		}
		done[r.Scenario] = true
		var tocsin, alertmanager *Result
		for i := range results {
			switch {
			case results[i].Scenario != r.Scenario:
			case results[i].System == Tocsin:
				tocsin = &results[i]
			default:
				alertmanager = &results[i]
			}
		}
		writeLine(&b, r.Scenario, tocsin.cells(), alertmanager.cells())
	}
	return b.String()
}

// writeLine writes a line of a table. The cells of either system may be nil. The first cell is the
// same for both systems, and is written once.
func writeLine(b *strings.Builder, name string, tocsin, alertmanager []string) {
	fmt.Fprintf(b, "| %s |", name)
	for i := range max(len(tocsin), len(alertmanager)) {
		switch {
		case tocsin == nil:
			fmt.Fprintf(b, " [%s] |", alertmanager[i])
		case alertmanager == nil || i == 0:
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
