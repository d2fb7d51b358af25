package config

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	texttemplate "text/template"
	"text/template/parse"

	"tocsin/fsm/model"
)

// warnMissingDots reports the calls in the YAML document that pass no data to a template that reads it. Such a call
// rarely fails: the message only lacks its alerts.
func (w *walker) warnMissingDots(set *templates) {
	for _, p := range w.templates {
		for _, c := range set.callsWithoutDot("", p.node.Value) {
			w.problems = append(w.problems, w.problemInText(p.node, c.line, missingDotMessage(c.name)))
		}
	}
}

// missingDotsInFiles is like warnMissingDots, for the template files.
func (t *templates) missingDotsInFiles(files []model.ConfigFile) (all Problems) {
	for _, f := range files {
		for _, c := range t.callsWithoutDot(path.Base(f.Name), string(f.Text)) {
			all = append(all, Problem{File: f.Name, Line: c.line, Message: missingDotMessage(c.name)})
		}
	}
	return all
}

func missingDotMessage(name string) string {
	return fmt.Sprintf("the template %q gets no data, because the call lacks its dot; write {{ template %[1]q . }}", name)
}

// callsWithoutDot returns the first calls in text that have no argument, although their template reads it.
func (t *templates) callsWithoutDot(name, text string) []call {
	if !strings.Contains(text, "template") { // saves parsing most texts
		return nil
	}
	parsed, err := parseTemplate(name, text)
	if err != nil {
		return nil // reported as a defect
	}
	f := dataUseFinder{
		lookup:  func(name string) *texttemplate.Template { return cmp.Or(parsed.Lookup(name), t.text.Lookup(name)) },
		results: make(map[string]bool),
	}
	found := selectCalls(parsed, func(c call) bool { return c.lacksData && f.templateReads(c.name) })
	return found[:min(len(found), maxProblems)]
}

// dataUseFinder finds out which templates read their argument.
type dataUseFinder struct {
	lookup  func(name string) *texttemplate.Template
	results map[string]bool
}

func (f dataUseFinder) templateReads(name string) bool {
	if _, isKnown := f.results[name]; !isKnown {
		f.results[name] = false // ends a recursion
		d := f.lookup(name)
		f.results[name] = d != nil && d.Tree != nil && f.reads(d.Root, true)
	}
	return f.results[name]
}

// reads reports whether n reads its template's argument. dotIsData is false where range or with has moved the dot.
func (f dataUseFinder) reads(n parse.Node, dotIsData bool) bool {
	reads := func(n parse.Node) bool { return f.reads(n, dotIsData) }
	switch n := n.(type) {
	case *parse.DotNode, *parse.FieldNode:
		return dotIsData
	case *parse.VariableNode:
		return n.Ident[0] == "$"
	case *parse.ChainNode:
		return reads(n.Node)
	case *parse.ActionNode:
		return reads(n.Pipe)
	case *parse.PipeNode:
		return n != nil && slices.ContainsFunc(n.Cmds, func(c *parse.CommandNode) bool { return slices.ContainsFunc(c.Args, reads) })
	case *parse.ListNode:
		return n != nil && slices.ContainsFunc(n.Nodes, reads)
	case *parse.TemplateNode:
		return reads(n.Pipe) && f.templateReads(n.Name)
	case *parse.IfNode:
		return reads(n.Pipe) || reads(n.List) || reads(n.ElseList)
	case *parse.RangeNode:
		return reads(n.Pipe) || f.reads(n.List, false) || reads(n.ElseList)
	case *parse.WithNode:
		return reads(n.Pipe) || f.reads(n.List, false) || reads(n.ElseList)
	default:
		return false
	}
}
