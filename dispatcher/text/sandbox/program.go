package sandbox

import (
	"cmp"
	htmltemplate "html/template"
	"io"
	"slices"
	"strconv"
	texttemplate "text/template"
	"text/template/parse"
)

// program is an instrumented copy of a text and of the templates that it calls. Its functions
// report to x, so it serves one execution at a time.
type program struct {
	template interface {
		Execute(w io.Writer, data any) error
	}
	x *execution
}

// stepFunc is the function that the compiler inserts. Templates cannot call it, because it is not
// defined during parsing.
const stepFunc = "tocsin_step"

func (s *Sandbox) parse(text string) (*texttemplate.Template, error) {
	return texttemplate.New("").Funcs(s.funcs).Parse(text)
}

// compile returns a program that runs the named template from the parsed text.
func (s *Sandbox) compile(parsed *texttemplate.Template, name string, html bool) (*program, error) {
	c := compiler{local: parsed, shared: s.defined, trees: make(map[string]*parse.Tree)}
	c.template(name)
	p := new(program)
	if html {
		set := htmltemplate.New("").Option("missingkey=zero").Funcs(p.funcs(s.funcs))
		for name, tree := range c.trees {
			if _, err := set.AddParseTree(name, tree); err != nil {
				return nil, err
			}
		}
		p.template = cmp.Or(set.Lookup(name), set)
		return p, nil
	}
	set := texttemplate.New("").Option("missingkey=zero").Funcs(p.funcs(s.funcs))
	for name, tree := range c.trees {
		if _, err := set.AddParseTree(name, tree); err != nil {
			return nil, err
		}
	}
	p.template = cmp.Or(set.Lookup(name), set)
	return p, nil
}

// compiler copies templates, and inserts a step into each template and each loop.
type compiler struct {
	// The local set has the text being compiled and the templates that the text defines. The shared
	// set has the sandbox's named templates.
	local, shared *texttemplate.Template
	trees         map[string]*parse.Tree
}

// template compiles the named template and the templates that it calls.
func (c *compiler) template(name string) {
	t := c.local.Lookup(name)
	if shared := c.shared.Lookup(name); name != "" && shared != nil {
		// As in package template, an empty definition does not replace an existing one.
		if t == nil || parse.IsEmptyTree(t.Root) {
			t = shared
		}
	}
	if t == nil || t.Tree == nil || c.trees[name] != nil {
		return
	}
	tree := t.Copy()
	c.trees[name] = tree
	c.lists(tree.Root)
	tree.Root.Nodes = slices.Concat(stepAction(1), tree.Root.Nodes, stepAction(-1))
}

func (c *compiler) lists(all ...*parse.ListNode) {
	for _, l := range all {
		if l == nil {
			continue
		}
		for _, n := range l.Nodes {
			switch n := n.(type) {
			case *parse.TemplateNode:
				c.template(n.Name)
			case *parse.IfNode:
				c.lists(n.List, n.ElseList)
			case *parse.WithNode:
				c.lists(n.List, n.ElseList)
			case *parse.RangeNode:
				c.lists(n.List, n.ElseList)
				n.List.Nodes = append(stepAction(0), n.List.Nodes...)
			}
		}
	}
}

// stepAction returns the action {{ $- := tocsin_step nesting }}. It is a declaration, because that
// produces no output and html/template does not escape it. No template can spell the variable's name.
func stepAction(nesting int) []parse.Node {
	number := &parse.NumberNode{NodeType: parse.NodeNumber, IsInt: true, Int64: int64(nesting), Text: strconv.Itoa(nesting)}
	return []parse.Node{&parse.ActionNode{NodeType: parse.NodeAction, Pipe: &parse.PipeNode{
		NodeType: parse.NodePipe,
		Decl:     []*parse.VariableNode{{NodeType: parse.NodeVariable, Ident: []string{"$-"}}},
		Cmds:     []*parse.CommandNode{{NodeType: parse.NodeCommand, Args: []parse.Node{parse.NewIdentifier(stepFunc), number}}},
	}}}
}
