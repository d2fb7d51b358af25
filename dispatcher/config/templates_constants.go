package config

import (
	"regexp"
	"slices"
	"text/template/parse"
)

// span is a range of bytes in a text.
type span struct{ from, to int }

func (s span) in(text string) string { return text[s.from:s.to] }

// constant is a part of a template's source: text between actions, the inside of a string, or a number.
type constant struct {
	span
	isNumber bool
}

// split returns the parts of c around the matches of separator.
func (c constant) split(source string, separator *regexp.Regexp) (parts []constant) {
	rest := c
	for _, at := range separator.FindAllStringIndex(c.in(source), -1) {
		parts = append(parts, constant{span: span{rest.from, c.from + at[0]}})
		rest.from = c.from + at[1]
	}
	return append(parts, rest)
}

// printedConstants returns the constants of a template that may become part of its output, in the order of the source.
// It omits those that only select or format data, such as the operands of eq. ok is false if the source does not parse.
func printedConstants(source string) (all []constant, ok bool) {
	tree, trees := parse.New(""), make(map[string]*parse.Tree)
	tree.Mode = parse.SkipFuncCheck
	if _, err := tree.Parse(source, "", "", trees); err != nil {
		return nil, false
	}
	f := constantFinder{source: source, isPrinted: make(map[string]bool), assigned: make(map[string][]*parse.PipeNode)}
	for _, t := range trees {
		f.node(t.Root)
	}
	slices.SortFunc(f.found, func(a, b constant) int { return a.from - b.from })
	return f.found, true
}

type constantFinder struct {
	source string
	found  []constant
	// A variable's values count only once it may be printed. Scopes are ignored, which errs towards hiding.
	isPrinted map[string]bool
	assigned  map[string][]*parse.PipeNode
}

// placeholders match the parts of a function's string that stand for data, and so must stay.
var placeholders = map[argument]*regexp.Regexp{
	// A verb, but not the escape of a URL, such as %2F.
	{"printf", 0}: regexp.MustCompile(`%%|%[-+#]?\d{0,3}(\.\d{1,4})?(\[\d\])?[svqdfgtx]`),
	// A group, with the character that ends its name. A stand-in in that place would lengthen the name.
	{"reReplaceAll", 1}: regexp.MustCompile(`\$(\$|\{\w+\}|\w+[^\w\\$]?)`),
}

type argument struct {
	function string
	position int
}

func (f *constantFinder) node(node parse.Node) {
	switch n := node.(type) {
	case *parse.ListNode:
		if n != nil {
			for _, inner := range n.Nodes {
				f.node(inner)
			}
		}
	case *parse.PipeNode:
		if n != nil {
			for _, command := range n.Cmds {
				f.command(command)
			}
		}
	case *parse.IfNode:
		if len(n.Pipe.Decl) > 0 {
			f.node(n.Pipe)
		}
		f.nodes(n.List, n.ElseList)
	case *parse.WithNode:
		f.nodes(n.Pipe, n.List, n.ElseList)
	case *parse.RangeNode:
		f.nodes(n.Pipe, n.List, n.ElseList)
	case *parse.ActionNode:
		f.action(n.Pipe)
	case *parse.VariableNode:
		f.variable(n.Ident[0])
	case *parse.TemplateNode:
		f.node(n.Pipe)
	case *parse.ChainNode:
		f.node(n.Node)
	case *parse.TextNode:
		f.found = append(f.found, constant{span: span{int(n.Pos), int(n.Pos) + len(n.Text)}})
	case *parse.StringNode:
		f.found = append(f.found, insideOf(n))
	case *parse.NumberNode:
		if len(n.Text) >= minSecretLen {
			f.found = append(f.found, constant{span: span{int(n.Pos), int(n.Pos) + len(n.Text)}, isNumber: true})
		}
	}
}

func (f *constantFinder) nodes(all ...parse.Node) {
	for _, n := range all {
		f.node(n)
	}
}

func (f *constantFinder) action(pipe *parse.PipeNode) {
	if len(pipe.Decl) == 0 || f.isPrinted[pipe.Decl[0].Ident[0]] {
		f.node(pipe)
		return
	}
	name := pipe.Decl[0].Ident[0]
	f.assigned[name] = append(f.assigned[name], pipe)
}

func (f *constantFinder) variable(name string) {
	if f.isPrinted[name] {
		return
	}
	f.isPrinted[name] = true
	for _, pipe := range f.assigned[name] {
		f.node(pipe)
	}
}

func (f *constantFinder) command(c *parse.CommandNode) {
	name := calledName(c.Args[0])
	f.node(c.Args[0])
	for i, arg := range c.Args[1:] {
		placeholder := placeholders[argument{name, i}]
		if text, ok := arg.(*parse.StringNode); ok && placeholder != nil {
			f.found = append(f.found, insideOf(text).split(f.source, placeholder)...)
		} else if mayPrint(name, i) {
			f.node(arg)
		}
	}
}

func insideOf(n *parse.StringNode) constant {
	return constant{span: span{int(n.Pos) + 1, int(n.Pos) + len(n.Quoted) - 1}}
}

// calledName returns the name of the function or method that starts a command, or "".
func calledName(first parse.Node) string {
	switch n := first.(type) {
	case *parse.IdentifierNode:
		return n.Ident
	case *parse.FieldNode:
		return n.Ident[len(n.Ident)-1]
	case *parse.VariableNode:
		return n.Ident[len(n.Ident)-1]
	case *parse.ChainNode:
		return n.Field[len(n.Field)-1]
	}
	return ""
}

// mayPrint reports whether a function's argument at the given position may be a value in its result. It assumes so for
// any function that it does not know.
func mayPrint(function string, position int) bool {
	switch function {
	case "eq", "ne", "lt", "le", "gt", "ge", "match", "routeLabels", "Remove", "Format":
		return false
	case "index", "slice":
		return position == 0
	case "reReplaceAll", "date", "tz", "toDate", "mustToDate", "addDuration", "tocsin_escape":
		return position > 0
	case "dict":
		return position%2 == 1
	}
	return true
}
