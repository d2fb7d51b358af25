package main

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
)

// table is a Markdown table with aligned columns. Flush prints it.
type table struct{ *tabwriter.Writer }

func newTable(out io.Writer, heads ...any) table {
	t := table{tabwriter.NewWriter(out, 0, 8, 1, ' ', 0)}
	fmt.Fprintln(t)
	t.line(heads...)
	t.line(slices.Repeat([]any{"---"}, len(heads))...)
	return t
}

func (t table) line(cells ...any) {
	for _, c := range cells {
		format := "| %v\t"
		if v, ok := c.(float64); ok && v < 100 {
			format = "| %.3g\t"
		} else if ok {
			format = "| %.0f\t"
		}
		fmt.Fprintf(t, format, c)
	}
	fmt.Fprintln(t, "|")
}

// cells returns the row's cells, and reports whether it misses its goal. ours holds Tocsin's values
// and theirs the other program's, if any.
func (r row) cells(ours, theirs []float64) (cells []any, missed bool) {
	var other, ratio, goal, reached any = "–", "–", "", ""
	value := median(ours)
	if len(theirs) > 0 {
		other = median(theirs)
	}
	if base, ok := other.(float64); ok && base > 0 {
		ratio = value / base
		if r.goal > 0 {
			goal, reached = fmt.Sprint("≤ ", r.goal), "yes"
			if missed = value/base > r.goal; missed {
				reached = "NO"
			}
		}
	}
	if limit, ok := limits[r.title]; ok {
		goal, reached = fmt.Sprint("≤ ", limit), "yes"
		if missed = value > limit; missed {
			reached = "NO"
		}
	}
	return []any{r.title, other, value, ratio, goal, reached}, missed
}
