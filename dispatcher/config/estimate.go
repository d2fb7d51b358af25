package config

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"text/template/parse"

	amconfig "github.com/prometheus/alertmanager/config"
)

// Go cannot stop a template that runs, and one that takes all memory would end each node that
// becomes the sender. So a team's templates must show in their text that they end, and how
// much they write.

// A team's file may write maxWritten bytes for a message whose lists have usualItems items,
// and whose values have usualValue bytes.
const (
	usualItems = 10
	usualValue = 100
	maxWritten = 16 << 20
	// maxLoops is how deep ranges may be nested: alerts, and their labels.
	maxLoops = 2
)

var (
	// listFields are the lists of a message. Any other value may be a huge number. Only read.
	listFields = []string{
		"Alerts", "Firing", "Resolved", "Labels", "Annotations", "GroupLabels", "CommonLabels",
		"CommonAnnotations", "RouteLabels", "SortedPairs", "Names", "Values", "Remove",
	}
	// wideVerb finds a verb of printf that pads by 1,000 or more, or uses an argument again.
	wideVerb = regexp.MustCompile(`%[-+# .\d]*(\*|\[|\d{4})`)
)

// boundTemplates complains of the first template that may not end, or writes too much. It reads
// what would run, because the document may have a text in another encoding.
func (w *walker) boundTemplates(c *amconfig.Config) {
	e := estimate{value: usualValue, inRoute: true}
	add := func(_, text string) {
		if e.refusal != "" || !strings.Contains(text, "{{") {
			return
		}
		if e.add(text); e.refusal != "" {
			w.complain(cmp.Or(naming(w.doc.root, text), w.doc.root), "a team's template cannot %s; simplify it, or call a template of the main file", e.refusal)
		}
	}
	eachText(reflect.ValueOf(c.Route), "", add)
	e.value, e.inRoute = max(e.value, e.longest), false // receivers read the route's labels
	eachText(reflect.ValueOf(c.Receivers), "", add)
}

// estimate adds up what templates write, results of functions included. Sizes are bytes, as
// floats because those do not wrap around.
type estimate struct {
	// value is the size of a value of the message, longest the most that one text writes.
	value, written, longest float64
	inRoute                 bool
	// refusal is what a template must not do; empty if all is well.
	refusal string
}

// scope is what holds at one place of a template.
type scope struct {
	// dot and sizes are the sizes of "." and of the variables.
	dot   float64
	sizes map[string]float64
	loops int
	// runs is how often the place is executed.
	runs float64
}

func (e *estimate) refuseIf(bad bool, what string) {
	if bad {
		e.refusal = cmp.Or(e.refusal, what)
	}
}

func (e *estimate) add(text string) {
	tree, defined := &parse.Tree{Mode: parse.SkipFuncCheck}, make(map[string]*parse.Tree)
	if _, err := tree.Parse(text, "", "", defined); err != nil {
		return // it does not run, and may be a password
	}
	e.refuseIf(len(defined) > 1 || defined[""] != tree, "define templates")
	before := e.written
	e.list(tree.Root, scope{sizes: make(map[string]float64), runs: 1})
	e.longest = max(e.longest, e.written-before)
	e.refuseIf(e.written > maxWritten, "write that much")
}

func (e *estimate) list(l *parse.ListNode, s scope) {
	if l == nil {
		return
	}
	for _, n := range l.Nodes {
		switch n := n.(type) {
		case *parse.TextNode:
			e.written += s.runs * float64(len(n.Text))
		case *parse.ActionNode:
			e.pipe(n.Pipe, s)
		case *parse.TemplateNode:
			e.refuseIf(n.Name == "", "call itself")
			e.written += s.runs * usualItems * max(e.value, e.pipe(n.Pipe, s))
		case *parse.IfNode:
			e.branch(&n.BranchNode, s)
		case *parse.WithNode:
			e.branch(&n.BranchNode, s)
		case *parse.RangeNode:
			e.branch(&n.BranchNode, s)
		}
	}
}

func (e *estimate) branch(n *parse.BranchNode, s scope) {
	size := e.pipe(n.Pipe, s)
	e.list(n.ElseList, s)
	if n.NodeType != parse.NodeIf {
		s.dot = size
	}
	if n.NodeType == parse.NodeRange {
		s.loops, s.runs = s.loops+1, s.runs*usualItems
		last := n.Pipe.Cmds[len(n.Pipe.Cmds)-1]
		e.refuseIf(!slices.Contains(listFields, lastName(last.Args[0])), "range over anything but a field such as .Alerts or .Labels.SortedPairs")
		e.refuseIf(s.loops > maxLoops, "nest more than two ranges")
	}
	e.list(n.List, s)
}

// pipe returns the size of a pipeline's result; p may be nil.
func (e *estimate) pipe(p *parse.PipeNode, s scope) (size float64) {
	if p == nil {
		return 0
	}
	e.refuseIf(p.IsAssign, "change a variable")
	for _, c := range p.Cmds {
		for _, arg := range c.Args {
			size += e.operand(arg, s)
		}
		size *= e.growth(c)
		e.written += s.runs * size
	}
	for _, v := range p.Decl {
		s.sizes[v.Ident[0]] = max(s.sizes[v.Ident[0]], size)
	}
	return size
}

func (e *estimate) operand(n parse.Node, s scope) float64 {
	switch n := n.(type) {
	case *parse.StringNode:
		return float64(len(n.Text))
	case *parse.PipeNode:
		return e.pipe(n, s)
	case *parse.ChainNode:
		return e.operand(n.Node, s)
	case *parse.VariableNode:
		return max(e.value, s.sizes[n.Ident[0]])
	case *parse.DotNode, *parse.FieldNode:
		return max(e.value, s.dot)
	default:
		return e.value
	}
}

// growth is by how much a command's result may be larger than its arguments.
func (e *estimate) growth(c *parse.CommandNode) float64 {
	name := lastName(c.Args[0])
	quoted := func(i int, what string) string {
		if i < len(c.Args) {
			if s, ok := c.Args[i].(*parse.StringNode); ok {
				return s.Text
			}
		}
		e.refuseIf(true, "compute the "+what+" of "+name)
		return ""
	}
	// With dict a number gets the name of a list, and with append a list can contain itself.
	// The others execute further texts.
	e.refuseIf(name == "dict" || name == "append" || strings.HasPrefix(name, "tocsin_") || name == "routeLabels" && e.inRoute, "use "+name+" here")
	switch name {
	case "reReplaceAll":
		return float64(1 + len(quoted(2, "replacement")))
	case "join", "Join":
		return float64(1 + len(quoted(1, "separator")))
	case "printf":
		e.refuseIf(wideVerb.MatchString(quoted(1, "format")), "give printf *, [n] or a width above 999")
		return 5 // "% #x"
	}
	return 2 // escaping again and again doubles backslashes
}

// lastName is the function, method or field that an operand ends with; empty if there is none.
func lastName(n parse.Node) string {
	switch n := n.(type) {
	case *parse.IdentifierNode:
		return n.Ident
	case *parse.FieldNode:
		return n.Ident[len(n.Ident)-1]
	case *parse.VariableNode:
		return n.Ident[len(n.Ident)-1]
	case *parse.ChainNode:
		return n.Field[len(n.Field)-1]
	default:
		return ""
	}
}
