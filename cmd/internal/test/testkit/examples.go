package testkit

import (
	"regexp"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/text"
)

// Code returns the code blocks and the code spans of a Markdown text, in order.
func Code(markdown string) (blocks, spans []string) {
	source := []byte(markdown)
	_ = ast.Walk(goldmark.DefaultParser().Parse(text.NewReader(source)), func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		switch kind := n.Kind(); {
		case !entering:
		case kind == ast.KindCodeBlock || kind == ast.KindFencedCodeBlock:
			blocks = append(blocks, string(n.Lines().Value(source)))
		case kind == ast.KindCodeSpan:
			var span []byte
			for child := n.FirstChild(); child != nil; child = child.NextSibling() {
				span = append(span, child.(*ast.Text).Value(source)...)
			}
			spans = append(spans, strings.ReplaceAll(string(span), "\n", " "))
		}
		return ast.WalkContinue, nil
	})
	return blocks, spans
}

// Example is a command line in the documentation.
type Example struct {
	// Line has no prompt, no comment, and no kubectl or docker command in front of tocsin.
	Line string
	// Output is the text below the command, if the command has the prompt "$ ".
	Output string
}

// exampleLine matches a line that runs tocsin, controls its service or moves its data. Its group is
// the command.
var exampleLine = regexp.MustCompile(`^(?:\$ )?(?:kubectl .* -- |docker .*exec (?:-T )?\S+ )?` +
	`((?:sudo )?(?:(?:\./)?tocsin .*?|systemctl .* tocsin|mv /var/lib/tocsin .*?))(?: +#.*)?$`)

// Examples returns the command lines in a piece of code that run tocsin, control its service or
// move its data.
func Examples(code string) []Example {
	var all []Example
	inOutput := false
	for line := range strings.SplitSeq(strings.ReplaceAll(code, "\\\n", ""), "\n") {
		hasPrompt := strings.HasPrefix(line, "$ ")
		if inOutput && !hasPrompt {
			all[len(all)-1].Output += line + "\n"
			continue
		}
		m := exampleLine.FindStringSubmatch(line)
		if m != nil {
			all = append(all, Example{Line: m[1]})
		}
		inOutput = hasPrompt && m != nil
	}
	return all
}
