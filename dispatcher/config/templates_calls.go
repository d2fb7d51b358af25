package config

import (
	"cmp"
	"slices"
	"strings"
	texttemplate "text/template"
	"text/template/parse"

	"github.com/prometheus/alertmanager/template"
)

// call is a call of a named template.
type call struct {
	name string
	line int
	// caller is the name of the calling template.
	caller string
	// lacksData is set if the call has no argument.
	lacksData bool
}

// undefinedCalls parses text as a template with the given name, and returns its calls of undefined
// templates, sorted by line. A template counts as defined if text or t defines it.
func (t *templates) undefinedCalls(name, text string) ([]call, error) {
	parsed, err := parseTemplate(name, text)
	if err != nil {
		return nil, err
	}
	return selectCalls(parsed, func(c call) bool { return parsed.Lookup(c.name) == nil && t.text.Lookup(c.name) == nil }), nil
}

func parseTemplate(name, text string) (*texttemplate.Template, error) {
	return texttemplate.New(name).Funcs(texttemplate.FuncMap(template.DefaultFuncs)).Parse(text)
}

// selectCalls returns the wanted calls in a parsed text and its definitions, sorted by line.
func selectCalls(parsed *texttemplate.Template, isWanted func(call) bool) (selected []call) {
	for _, d := range parsed.Templates() {
		for _, c := range callsOf(d) {
			if isWanted(c) {
				selected = append(selected, c)
			}
		}
	}
	slices.SortFunc(selected, func(a, b call) int { return cmp.Or(a.line-b.line, strings.Compare(a.name, b.name)) })
	return slices.CompactFunc(selected, func(a, b call) bool { return a.name == b.name && a.line == b.line && a.caller == b.caller })
}

// callsOf returns the calls in a template, which may be nil.
func callsOf(d *texttemplate.Template) []call {
	if d == nil || d.Tree == nil {
		return nil
	}
	found := calls(d.Root)
	for i := range found {
		found[i].caller = d.Name()
	}
	return found
}

// calls returns the calls in a parse tree.
func calls(n parse.Node) []call {
	switch n := n.(type) {
	case *parse.TemplateNode:
		return []call{{name: n.Name, line: n.Line, lacksData: n.Pipe == nil}}
	case *parse.ListNode:
		if n == nil {
			return nil
		}
		var out []call
		for _, child := range n.Nodes {
			out = append(out, calls(child)...)
		}
		return out
	case *parse.IfNode:
		return append(calls(n.List), calls(n.ElseList)...)
	case *parse.RangeNode:
		return append(calls(n.List), calls(n.ElseList)...)
	case *parse.WithNode:
		return append(calls(n.List), calls(n.ElseList)...)
	default:
		return nil
	}
}

// reachable returns the templates that a configuration or a text can call, directly or indirectly, including
// through Alertmanager's default values.
func (t *templates) reachable(configuration any) map[string]bool {
	found := make(map[string]bool)
	var follow func([]call)
	follow = func(calls []call) {
		for _, c := range calls {
			if !found[c.name] {
				found[c.name] = true
				follow(callsOf(t.text.Lookup(c.name)))
			}
		}
	}
	seen := make(map[string]bool)
	eachText(configuration, func(text string) {
		if seen[text] || !strings.Contains(text, "{{") {
			return
		}
		seen[text] = true
		// Parse errors are reported elsewhere.
		if parsed, err := parseTemplate("", text); err == nil {
			for _, d := range parsed.Templates() {
				follow(callsOf(d))
			}
		}
	})
	return found
}
