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
		if v, ok := c.(float64); ok {
			c = formatNumber(v)
		}
		fmt.Fprintf(t, "| %v\t", c)
	}
	fmt.Fprintln(t, "|")
}
