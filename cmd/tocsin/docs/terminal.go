package docs

import (
	"fmt"
	"html"
	"strings"

	"github.com/charmbracelet/x/ansi"
	"github.com/yuin/goldmark/ast"
	tables "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/util"
)

const (
	// maxWidth keeps lines readable in a wide window.
	maxWidth = 100
	// minLastColumn is the narrowest that the last column of a table is wrapped to.
	minLastColumn = 30
	// glue stands for a space at which a line must not break.
	glue = "\u00a0"
)

// Terminal lays the topic out for a window of width columns. Code blocks and single words are never
// broken, so that they can be copied. The result has escape sequences only if styled is set.
func (t Topic) Terminal(width int, styled bool) string {
	r := terminal{[]byte(t.Text), styled}
	return strings.ReplaceAll(r.blocks(parse(r.source), min(width, maxWidth), "\n\n"), glue, " ") + "\n"
}

// terminal renders Markdown as text. Its methods return lines without a final newline.
type terminal struct {
	source []byte
	styled bool
}

func (r terminal) blocks(parent ast.Node, width int, separator string) string {
	var parts []string
	for n := parent.FirstChild(); n != nil; n = n.NextSibling() {
		parts = append(parts, r.block(n, width))
	}
	return strings.Join(parts, separator)
}

func (r terminal) block(n ast.Node, width int) string {
	switch n := n.(type) {
	case *ast.Heading:
		return wrap(r.bold(strings.Repeat("#", n.Level)+" "+r.inline(n)), width)
	case *ast.CodeBlock, *ast.FencedCodeBlock, *ast.HTMLBlock:
		return indent(strings.TrimRight(string(n.Lines().Value(r.source)), "\n"), "    ", "    ")
	case *ast.Blockquote:
		return indent(r.blocks(n, width-2, "\n\n"), "> ", "> ")
	case *ast.List:
		return r.list(n, width)
	case *tables.Table:
		return r.table(n, width)
	default:
		return wrap(r.inline(n), width)
	}
}

func (r terminal) list(list *ast.List, width int) string {
	separator := "\n\n"
	if list.IsTight {
		separator = "\n"
	}
	var items []string
	for n := list.FirstChild(); n != nil; n = n.NextSibling() {
		marker := "- "
		if list.IsOrdered() {
			marker = fmt.Sprintf("%d. ", list.Start+len(items))
		}
		items = append(items, hang(marker, r.blocks(n, width-len(marker), separator)))
	}
	return strings.Join(items, separator)
}

// table aligns the columns and wraps the last one. If that does not fit, it lists the rows instead.
func (r terminal) table(table *tables.Table, width int) string {
	var rows [][]string
	widths := make([]int, len(table.Alignments))
	for row := table.FirstChild(); row != nil; row = row.NextSibling() {
		var cells []string
		for cell := row.FirstChild(); cell != nil; cell = cell.NextSibling() {
			i, text := len(cells), r.inline(cell)
			cells = append(cells, text)
			widths[i] = max(widths[i], ansi.StringWidth(text))
		}
		rows = append(rows, cells)
	}
	last, room := len(widths)-1, width
	for _, w := range widths[:last] {
		room -= w + 2
	}
	if room < min(widths[last], minLastColumn) {
		return r.records(rows[0], rows[1:], width)
	}
	var lines []string
	for _, cells := range rows {
		var start strings.Builder
		for i, cell := range cells[:last] {
			start.WriteString(cell + strings.Repeat(" ", widths[i]+2-ansi.StringWidth(cell)))
		}
		lines = append(lines, hang(start.String(), wrap(cells[last], room)))
	}
	lines[0] = r.bold(lines[0]) + "\n" + strings.Repeat("-", width-room+min(room, widths[last]))
	return strings.Join(lines, "\n")
}

// records shows each row as a paragraph, with the cells labeled by their headers.
func (r terminal) records(header []string, rows [][]string, width int) string {
	var records []string
	for _, cells := range rows {
		var lines []string
		for i, cell := range cells {
			if cell == "" {
				continue
			}
			if header[i] != "" {
				cell = r.bold(header[i]+":") + " " + cell
			}
			lines = append(lines, wrap(cell, width-2))
		}
		records = append(records, hang("- ", strings.Join(lines, "\n")))
	}
	return strings.Join(records, "\n\n")
}

func (r terminal) inline(parent ast.Node) string {
	var b strings.Builder
	for n := parent.FirstChild(); n != nil; n = n.NextSibling() {
		switch n := n.(type) {
		case *ast.Text:
			b.WriteString(html.UnescapeString(string(util.UnescapePunctuations(n.Segment.Value(r.source)))))
			if n.SoftLineBreak() || n.HardLineBreak() {
				b.WriteByte(' ')
			}
		case *ast.CodeSpan:
			b.WriteString(r.code(plainText(n, r.source)))
		case *ast.Emphasis:
			b.WriteString(r.bold(r.inline(n)))
		case *ast.Link:
			b.WriteString(r.link(n))
		case *ast.AutoLink:
			b.Write(n.URL(r.source))
		default:
			b.WriteString(r.inline(n))
		}
	}
	return b.String()
}

// link shows a link to a topic as the command that opens the topic.
func (r terminal) link(n *ast.Link) string {
	target := string(n.Destination)
	if strings.HasPrefix(target, "#") {
		return r.inline(n)
	}
	if m := topicLink.FindStringSubmatch(target); m != nil {
		command := "tocsin help " + m[1]
		target = r.code(command)
		if plainText(n, r.source) == command {
			return target
		}
	}
	return r.inline(n) + " (" + target + ")"
}

func (r terminal) bold(text string) string {
	if !r.styled {
		return text
	}
	return "\x1b[1m" + text + "\x1b[22m"
}

// code uses the terminal's own cyan, which suits a light or a dark background without asking the
// terminal which it has.
func (r terminal) code(text string) string {
	text = strings.ReplaceAll(text, " ", glue)
	if !r.styled {
		return "`" + text + "`"
	}
	return "\x1b[36m" + text + "\x1b[39m"
}

// wrap breaks text at spaces. ansi.Wordwrap would also break at hyphens, and so inside flags.
func wrap(text string, width int) string {
	var b strings.Builder
	column := 0
	for phrase := range strings.SplitSeq(text, " ") {
		words := []string{phrase}
		if ansi.StringWidth(phrase) > width {
			words = strings.Split(phrase, glue)
		}
		for _, word := range words {
			w := ansi.StringWidth(word)
			switch {
			case column > 0 && column+1+w > width:
				b.WriteByte('\n')
				column = 0
			case column > 0:
				b.WriteByte(' ')
				column++
			}
			b.WriteString(word)
			column += w
		}
	}
	return b.String()
}

// hang puts start before the first line of text, and aligns the other lines with it.
func hang(start, text string) string {
	return indent(text, start, strings.Repeat(" ", ansi.StringWidth(start)))
}

func indent(text, first, rest string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = strings.TrimRight(first+line, " ")
		first = rest
	}
	return strings.Join(lines, "\n")
}
