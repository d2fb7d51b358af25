package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/charmbracelet/x/term"
)

// table writes aligned columns.
type table struct{ w *tabwriter.Writer }

func newTable(w io.Writer) *table {
	return &table{tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)}
}

func (t *table) row(cells ...string) {
	for i, c := range cells {
		cells[i] = strings.Map(flattenRune, c)
	}
	fmt.Fprintln(t.w, strings.Join(cells, "\t"))
}

func (t *table) flush() error { return t.w.Flush() }

// flattenRune maps tabs and line breaks to spaces.
func flattenRune(r rune) rune {
	if r == '\n' || r == '\t' || r == '\r' {
		return ' '
	}
	return r
}

// printTruncated is like print, but truncates table rows to the terminal's width.
func (con *console) printTruncated(v any, rows func(*table)) error {
	if con.width == 0 || con.output != formatTable {
		return con.print(v, rows)
	}
	var b strings.Builder
	t := newTable(&b)
	rows(t)
	if err := t.flush(); err != nil {
		return err
	}
	for line := range strings.Lines(b.String()) {
		if _, err := fmt.Fprintln(con.stdout, ansi.Truncate(strings.TrimRight(line, " \n"), con.width, "…")); err != nil {
			return err
		}
	}
	return nil
}

// terminalWidth returns the width of w in columns, or 0 if w is not a terminal.
func terminalWidth(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok {
		return 0
	}
	width, _, err := term.GetSize(f.Fd())
	if err != nil {
		return 0 // not a terminal
	}
	return width
}

// instant is a time.Time or a model.Time.
type instant interface {
	IsZero() bool
	UTC() time.Time
}

// formatTime formats t in UTC, or returns "-" if t is zero.
func formatTime(t instant) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format("2006-01-02 15:04:05 MST")
}

// formatTime formats t relative to now, or as an absolute time if --utc is set.
func (con *console) formatTime(t instant) string {
	if con.utc || t.IsZero() {
		return formatTime(t)
	}
	return con.formatRelative(t)
}

// formatRelative formats t as "in 5m" or "5m ago".
func (con *console) formatRelative(t instant) string {
	left := t.UTC().Sub(con.now())
	if left > 0 {
		return "in " + formatDuration(left)
	}
	return formatDuration(-left) + " ago"
}

// formatDuration rounds d to a single unit.
func formatDuration(d time.Duration) string {
	switch {
	case d < 90*time.Second:
		return fmt.Sprintf("%.0fs", d.Seconds())
	case d < 90*time.Minute:
		return fmt.Sprintf("%.0fm", d.Minutes())
	case d < 36*time.Hour:
		return fmt.Sprintf("%.0fh", d.Hours())
	default:
		return fmt.Sprintf("%.0fd", d.Hours()/24)
	}
}

// pluralize returns "1 noun" or "n nouns".
func pluralize(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
