package sandbox

import (
	"cmp"
	"fmt"
	htmltemplate "html/template"
	"io"
	"slices"
	"strconv"
	texttemplate "text/template"
	"text/template/parse"
)

// program is an instrumented copy of a template text, together with the templates that the text
// calls. Its template functions deduct their cost from the budget of the execution x, so a program
// serves one execution at a time.
type program struct {
	template interface {
		Execute(w io.Writer, data any) error
	}
	x *execution
}

// Functions that the compiler inserts. Templates cannot call them, because they are not defined
// during parsing.
const (
	enterFunc  = "tocsin_enter"
	resultFunc = "tocsin_result"
	readFunc   = "tocsin_read"
	joinFunc   = "tocsin_joiner"
)

// allocatingMethods are the methods of a message's data that take no arguments but allocate.
var allocatingMethods = []string{"Firing", "Resolved", "SortedPairs", "Names", "Values", "String", "GoString"}

// maxEscapeWork limits the number of nodes that html/template visits when it adds escaping to a
// template. That pass runs before the first execution and cannot be interrupted.
const maxEscapeWork = 1 << 20

func (s *Sandbox) parse(text string) (*texttemplate.Template, error) {
	return texttemplate.New("").Funcs(s.funcs).Parse(text)
}

// compile returns a program that runs the named template from the parsed text.
func (s *Sandbox) compile(parsed *texttemplate.Template, name string, html bool) (*program, error) {
	c := compiler{
		local: parsed, shared: s.defined,
		trees: make(map[string]*parse.Tree), escapeWork: make(map[string]int), used: make(map[string]bool),
	}
	if work := c.template(name); html && work > maxEscapeWork {
		return nil, fmt.Errorf("%w: its loops and template calls are nested too deeply for HTML", ErrBudget)
	}
	p := new(program)
	funcs := p.funcs(s.funcs, c.used)
	if html {
		set := htmltemplate.New("").Option("missingkey=zero").Funcs(funcs)
		for name, tree := range c.trees {
			if _, err := set.AddParseTree(name, tree); err != nil {
				return nil, err
			}
		}
		p.template = cmp.Or(set.Lookup(name), set)
		return p, nil
	}
	set := texttemplate.New("").Option("missingkey=zero").Funcs(funcs)
	for name, tree := range c.trees {
		if _, err := set.AddParseTree(name, tree); err != nil {
			return nil, err
		}
	}
	p.template = cmp.Or(set.Lookup(name), set)
	return p, nil
}

// compiler copies templates, and inserts calls into the copies that account for the cost of running
// them.
type compiler struct {
	// The local set has the text being compiled and the templates that the text defines. The shared
	// set has the sandbox's named templates.
	local, shared *texttemplate.Template
	trees         map[string]*parse.Tree
	escapeWork    map[string]int
	// used has the names of the functions that the templates call.
	used map[string]bool
}

// cost is the static cost of a part of a template.
type cost struct {
	// steps counts the nodes of all branches. Loop bodies are excluded, because each iteration is
	// charged separately.
	steps int
	// depth is the deepest nesting of actions and parentheses.
	depth int
	// escapeWork is the number of nodes that html/template may visit. It visits each loop body
	// twice, and each template up to twice.
	escapeWork int
}

func (c *cost) add(o cost) {
	c.steps += o.steps
	c.depth = max(c.depth, o.depth)
	c.escapeWork = min(c.escapeWork+o.escapeWork, maxEscapeWork+1)
}

// template compiles the named template and the templates that it calls, and returns its escapeWork.
func (c *compiler) template(name string) int {
	if c.trees[name] != nil {
		return c.escapeWork[name]
	}
	t := c.local.Lookup(name)
	// As in package template, an empty definition does not replace an existing one.
	if shared := c.shared.Lookup(name); name != "" && shared != nil && (t == nil || parse.IsEmptyTree(t.Root)) {
		t = shared
	}
	if t == nil || t.Tree == nil {
		return 0
	}
	tree := t.Copy()
	c.trees[name] = tree
	body := c.list(tree.Root)
	tree.Root.Nodes = slices.Concat(enterAction(body.steps, body.depth), tree.Root.Nodes, enterAction(0, -body.depth))
	c.escapeWork[name] = 2 * body.escapeWork
	return c.escapeWork[name]
}

func (c *compiler) list(l *parse.ListNode) (total cost) {
	if l == nil {
		return total
	}
	for _, n := range l.Nodes {
		total.add(cost{steps: 1, escapeWork: 1})
		switch n := n.(type) {
		case *parse.TextNode:
			total.add(cost{escapeWork: len(n.Text) / 64})
		case *parse.ActionNode:
			total.add(c.pipe(n.Pipe))
		case *parse.TemplateNode:
			total.add(c.pipe(n.Pipe))
			total.add(cost{steps: len(n.Name) / bytesPerStep, escapeWork: c.template(n.Name)})
		case *parse.IfNode:
			total.add(c.branch(&n.BranchNode))
		case *parse.WithNode:
			total.add(c.branch(&n.BranchNode))
		case *parse.RangeNode:
			total.add(c.branch(&n.BranchNode))
		}
	}
	total.depth++
	return total
}

func (c *compiler) branch(n *parse.BranchNode) cost {
	total := c.list(n.List)
	if n.NodeType == parse.NodeRange {
		n.List.Nodes = append(enterAction(total.steps, 0), n.List.Nodes...)
		total.steps, total.escapeWork = 0, 2*total.escapeWork+1
	}
	total.add(c.pipe(n.Pipe))
	if n.NodeType == parse.NodeRange {
		n.Pipe.Cmds = append(n.Pipe.Cmds, call(readFunc)) // range sorts the keys of a map
	}
	total.add(c.list(n.ElseList))
	return total
}

// pipe instruments a pipeline to charge for the results of method calls, and for the operands of
// comparisons. Other function calls need no instrumentation, because their wrappers charge for them
// (see withCharge).
func (c *compiler) pipe(p *parse.PipeNode) (total cost) {
	if p == nil {
		return total
	}
	var commands []*parse.CommandNode
	for i, cmd := range p.Cmds {
		firstCompared, compares := comparedArgs(cmd.Args[0])
		if compares && i > 0 {
			commands = append(commands, call(readFunc))
		}
		for j, arg := range cmd.Args {
			total.add(c.operand(arg))
			if _, name := splitField(arg); j > 0 && slices.Contains(allocatingMethods, name) {
				cmd.Args[j] = pipeline(command(arg), call(resultFunc))
			}
			if compares && j >= firstCompared && !isConstant(arg) {
				cmd.Args[j] = pipeline(command(cmd.Args[j]), call(readFunc))
			}
		}
		commands = append(commands, cmd)
		receiver, name := splitField(cmd.Args[0])
		hasArgs := i > 0 || len(cmd.Args) > 1
		if name == "Join" && hasArgs {
			cmd.Args[0] = &parse.ChainNode{NodeType: parse.NodeChain, Node: pipeline(call(joinFunc, receiver)), Field: []string{name}}
		} else if name != "" && hasArgs || slices.Contains(allocatingMethods, name) {
			commands = append(commands, call(resultFunc))
		}
	}
	p.Cmds = commands
	total.depth++
	return total
}

func (c *compiler) operand(n parse.Node) cost {
	switch n := n.(type) {
	case *parse.IdentifierNode:
		c.used[n.Ident] = true
	case *parse.PipeNode:
		return c.pipe(n)
	case *parse.ChainNode:
		total := c.operand(n.Node)
		total.steps += lookupSteps(n.Field)
		return total
	case *parse.FieldNode:
		return cost{steps: lookupSteps(n.Ident)}
	case *parse.VariableNode:
		return cost{steps: lookupSteps(n.Ident)}
	case *parse.StringNode:
		return cost{steps: 1 + len(n.Text)/bytesPerStep}
	}
	return cost{steps: 1}
}

// lookupSteps returns the cost of looking up variables, fields or map keys by name.
func lookupSteps(names []string) (steps int) {
	for _, name := range names {
		steps += 1 + len(name)/bytesPerStep
	}
	return steps
}

// comparedArgs reports whether a function or method compares or hashes its arguments, and from
// which position on. Package template does not export these functions, so they cannot be wrapped.
func comparedArgs(callee parse.Node) (first int, ok bool) {
	if f, ok := callee.(*parse.IdentifierNode); ok {
		switch f.Ident {
		case "eq", "ne", "lt", "le", "gt", "ge":
			return 1, true
		case "index":
			return 2, true
		}
	}
	_, method := splitField(callee)
	return 1, method == "Remove"
}

func isConstant(n parse.Node) bool {
	switch n.(type) {
	case *parse.NilNode, *parse.BoolNode, *parse.NumberNode, *parse.StringNode:
		return true
	}
	return false
}

// splitField splits an operand such as .Labels.Names before its last field or method. The name
// is empty for other operands.
func splitField(n parse.Node) (receiver parse.Node, name string) {
	switch n := n.(type) {
	case *parse.FieldNode:
		last := len(n.Ident) - 1
		if last == 0 {
			return &parse.DotNode{NodeType: parse.NodeDot}, n.Ident[0]
		}
		return &parse.FieldNode{NodeType: parse.NodeField, Ident: n.Ident[:last]}, n.Ident[last]
	case *parse.VariableNode:
		if last := len(n.Ident) - 1; last > 0 {
			return &parse.VariableNode{NodeType: parse.NodeVariable, Ident: n.Ident[:last]}, n.Ident[last]
		}
	case *parse.ChainNode:
		last := len(n.Field) - 1
		if last == 0 {
			return n.Node, n.Field[0]
		}
		return &parse.ChainNode{NodeType: parse.NodeChain, Node: n.Node, Field: n.Field[:last]}, n.Field[last]
	}
	return nil, ""
}

// enterAction returns an action that charges steps and adjusts the depth. The action is a variable
// declaration, because a declaration produces no output and html/template does not escape it. The
// variable's name is not valid template syntax, so no template can refer to it.
func enterAction(steps, depth int) []parse.Node {
	p := pipeline(call(enterFunc, number(steps+1), number(depth)))
	p.Decl = []*parse.VariableNode{{NodeType: parse.NodeVariable, Ident: []string{"$-"}}}
	return []parse.Node{&parse.ActionNode{NodeType: parse.NodeAction, Pipe: p}}
}

func pipeline(commands ...*parse.CommandNode) *parse.PipeNode {
	return &parse.PipeNode{NodeType: parse.NodePipe, Cmds: commands}
}

func command(args ...parse.Node) *parse.CommandNode {
	return &parse.CommandNode{NodeType: parse.NodeCommand, Args: args}
}

func call(function string, args ...parse.Node) *parse.CommandNode {
	return command(append([]parse.Node{parse.NewIdentifier(function)}, args...)...)
}

func number(n int) *parse.NumberNode {
	return &parse.NumberNode{NodeType: parse.NodeNumber, IsInt: true, Int64: int64(n), Text: strconv.Itoa(n)}
}
