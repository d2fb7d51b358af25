package cli

import (
	"bufio"
	"io"
	"strings"
	"unicode/utf8"
)

// maxColumnWidth is the width beyond which a cell doesn't widen its column.
const maxColumnWidth = 120

// columnGap is the number of spaces between two columns.
const columnGap = 2

// table writes aligned columns. A cell that is wider than maxWidth shifts the rest of its own row, instead
// of padding all other rows. The last cell of a row is in no column, so a shorter row ends the columns that
// it lacks.
type table struct {
	out      io.Writer
	maxWidth int
	rows     [][]string
}

func newTable(w io.Writer) *table { return &table{out: w, maxWidth: maxColumnWidth} }

func (t *table) row(cells ...string) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = oneLine(c)
	}
	t.rows = append(t.rows, row)
}

func (t *table) flush() error {
	w := bufio.NewWriter(t.out) // Flush returns the first error of any write
	var widths []int
	for i, row := range t.rows {
		columns := max(0, len(row)-1)
		widths = widths[:min(len(widths), columns)]
		for len(widths) < columns {
			widths = append(widths, t.columnWidth(t.rows[i:], len(widths)))
		}
		for column, cell := range row {
			_, _ = w.WriteString(cell)
			if column < columns {
				padding := max(0, widths[column]-utf8.RuneCountInString(cell))
				_, _ = w.WriteString(strings.Repeat(" ", padding+columnGap))
			}
		}
		_ = w.WriteByte('\n')
	}
	t.rows = nil
	return w.Flush()
}

// columnWidth returns the width of a column that begins in the first of rows.
func (t *table) columnWidth(rows [][]string, column int) (width int) {
	for _, row := range rows {
		if column >= len(row)-1 {
			break
		}
		if n := utf8.RuneCountInString(row[column]); n <= t.maxWidth {
			width = max(width, n)
		}
	}
	return width
}
