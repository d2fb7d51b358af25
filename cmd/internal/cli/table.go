package cli

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"unicode/utf8"
)

// maxColumnWidth is the width beyond which a cell doesn't widen its column.
const maxColumnWidth = 120

// wideCell stands in for a wide cell during the alignment. oneLine removes it from all other cells.
const wideCell = "\r"

// table writes aligned columns. A cell that is wider than maxWidth shifts the rest of its own row, instead
// of padding all other rows.
type table struct {
	out      io.Writer
	maxWidth int

	w       *tabwriter.Writer
	aligned strings.Builder
	wide    []string
}

func newTable(w io.Writer) *table {
	t := &table{out: w, maxWidth: maxColumnWidth}
	t.w = tabwriter.NewWriter(&t.aligned, 0, 0, 2, ' ', 0)
	return t
}

func (t *table) row(cells ...string) {
	for i, c := range cells {
		cells[i] = oneLine(c)
		if isLast := i == len(cells)-1; !isLast && utf8.RuneCountInString(cells[i]) > t.maxWidth {
			t.wide = append(t.wide, cells[i])
			cells[i] = wideCell
		}
	}
	fmt.Fprintln(t.w, strings.Join(cells, "\t"))
}

func (t *table) flush() error {
	_ = t.w.Flush() // a strings.Builder cannot fail
	var text strings.Builder
	text.Grow(t.aligned.Len())
	for i, part := range strings.Split(t.aligned.String(), wideCell) {
		if i > 0 {
			text.WriteString(t.wide[i-1] + "  ")
			part = strings.TrimLeft(part, " ")
		}
		text.WriteString(part)
	}
	t.aligned.Reset()
	t.wide = nil
	_, err := io.WriteString(t.out, text.String())
	return err
}
