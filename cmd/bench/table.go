package main

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
)

// table is a Markdown table with aligned columns. Flush prints it.
type table struct{ *tabwriter.Writer }

func newTable(out io.Writer, headers ...any) table {
	t := table{tabwriter.NewWriter(out, 0, 8, 1, ' ', 0)}
	fmt.Fprintln(t)
	t.addRow(headers...)
	t.addRow(slices.Repeat([]any{"---"}, len(headers))...)
	return t
}

func (t table) addRow(cells ...any) {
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

// cells returns the row's cells, and reports whether the row misses its goal. values holds Tocsin's
// results, and baselineValues those of the program that it is compared with, if any.
func (r row) cells(values, baselineValues []float64) (cells []any, missed bool) {
	var baseline, ratio, goal, reached any = "–", "–", "", ""
	value := median(values)
	if len(baselineValues) > 0 {
		baseline = median(baselineValues)
	}
	if base, ok := baseline.(float64); ok && base > 0 {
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
	return []any{r.title, baseline, value, ratio, goal, reached}, missed
}
