package config

import (
	"cmp"
	"fmt"
	htmltemplate "html/template"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	texttemplate "text/template"
	"text/template/parse"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/template"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/sandbox"
	"tocsin/fsm/model"
)

// templates are Alertmanager's own templates with those of a version.
type templates struct {
	set  *template.Template
	text *texttemplate.Template
	html *htmltemplate.Template
	// sandbox runs texts that call the set.
	sandbox *sandbox.Sandbox
}

// defaultTemplates are Alertmanager's own, parsed once: that costs more than the rest of a small
// configuration. All sets share the trees. Nothing changes them, since HTML is escaped in clones.
var defaultTemplates = sync.OnceValues(func() ([]*texttemplate.Template, error) {
	var parsed *texttemplate.Template
	if _, err := template.FromGlobs(nil, func(text *texttemplate.Template, _ *htmltemplate.Template) { parsed = text }); err != nil {
		return nil, err
	}
	return parsed.Templates(), nil
})

// newTemplates has Alertmanager's templates only.
func newTemplates() (*templates, error) {
	t := &templates{}
	set, err := template.New(func(text *texttemplate.Template, html *htmltemplate.Template) {
		t.text, t.html = text, html
	})
	if err == nil {
		err = t.addDefaults()
	}
	if err != nil {
		return nil, fmt.Errorf("read Alertmanager's templates: %w", err)
	}
	t.set = set
	t.sandbox = notify.AddFuncs(t.text, t.html)
	if err := t.markSubject(); err != nil {
		return nil, fmt.Errorf("mark Alertmanager's subject: %w", err)
	}
	if err := t.nameWorst(); err != nil {
		return nil, fmt.Errorf("add the worst alerts: %w", err)
	}
	return t, nil
}

func (t *templates) addDefaults() error {
	defaults, err := defaultTemplates()
	if err != nil {
		return err
	}
	for _, d := range defaults {
		if _, err := t.text.AddParseTree(d.Name(), d.Tree); err != nil {
			return err
		}
		if _, err := t.html.AddParseTree(d.Name(), d.Tree); err != nil {
			return err
		}
	}
	return nil
}

// add parses one template file. As when Alertmanager reads files, the file's own
// text becomes a template by its name without folders, and what is defined later
// takes the place of what was defined before.
func (t *templates) add(f model.ConfigFile) error {
	name := path.Base(f.Name)
	if _, err := t.text.New(name).Parse(string(f.Text)); err != nil {
		return fmt.Errorf("parse template: %w", err)
	}
	if _, err := t.html.New(name).Parse(string(f.Text)); err != nil {
		return fmt.Errorf("parse template: %w", err)
	}
	return nil
}

// names are the templates that are defined.
func (t *templates) names() []string {
	var out []string
	for _, d := range t.text.Templates() {
		out = append(out, d.Name())
	}
	return out
}

// order puts template files into the order in which Alertmanager would read
// them: glob by glob, and within a glob by name. It reads a file again for each glob
// that names it, and the last definition holds, so the last glob counts. Files that no
// glob names come last.
func order(files []model.ConfigFile, globs []string) []model.ConfigFile {
	rank := func(f model.ConfigFile) int {
		for i, g := range slices.Backward(globs) {
			if matchesGlob(g, f.Name) {
				return i
			}
		}
		return len(globs)
	}
	out := slices.Clone(files)
	slices.SortStableFunc(out, func(a, b model.ConfigFile) int {
		return cmp.Or(rank(a)-rank(b), strings.Compare(a.Name, b.Name))
	})
	return out
}

// matchesGlob reports whether a file may have come from a glob. Names are
// relative to a folder that is not known here, so only as many last parts of the
// path are compared as both have.
func matchesGlob(glob, name string) bool {
	g, n := strings.Split(path.Clean(glob), "/"), strings.Split(path.Clean(name), "/")
	last := min(len(g), len(n))
	ok, err := path.Match(strings.Join(g[len(g)-last:], "/"), strings.Join(n[len(n)-last:], "/"))
	return ok && err == nil
}

// addFiles parses the template files of a version, and reports whether all are well.
func (w *walker) addFiles(t *templates, files []model.ConfigFile) bool {
	good := true
	for _, f := range order(files, globsOf(w.doc.root)) {
		if err := t.add(f); err != nil {
			line, column, message := templateError(err)
			w.problems = append(w.problems, Problem{File: f.Name, Line: line, Column: column, Message: message})
			good = false
		}
	}
	return good
}

// lacking looks in template files for calls of templates that are not there. Those that
// the configuration leads to are broken, all others idle: they do no harm yet.
func (t *templates) lacking(files []model.ConfigFile, c *amconfig.Config) (broken, idle Problems) {
	var used map[string]bool
	for _, f := range files {
		missing, _ := t.undefined(path.Base(f.Name), string(f.Text)) // it was parsed a moment ago
		for _, m := range missing {
			if used == nil {
				used = t.used(c)
			}
			// A later file may have taken the place of the definition.
			holds := slices.ContainsFunc(callsOf(t.text.Lookup(m.in)), func(h call) bool { return h.name == m.name })
			p := Problem{File: f.Name, Line: m.line, Message: t.noTemplate(m.name)}
			if holds && used[m.in] {
				broken = append(broken, p)
				continue
			}
			p.Message += fmt.Sprintf("; it is called in %q, which no receiver uses", m.in)
			idle = append(idle, p)
		}
	}
	return broken, idle
}

func (t *templates) noTemplate(name string) string {
	return fmt.Sprintf("there is no template %q%s", name, didYouMean(name, t.names()))
}

// checkTexts parses templates that stand in the YAML, and reports whether they call
// some that are not there. complete says whether all template files are in t; otherwise
// a template that is not may be in a file that was not looked at.
func (w *walker) checkTexts(t *templates, texts []place, complete bool) (lacking bool) {
	for _, p := range texts {
		n := p.node
		if w.failed[n] || w.stopped() {
			continue
		}
		missing, err := t.undefined("", n.Value)
		if err != nil {
			line, _, message := templateError(err)
			w.inText(n, line, message)
			continue
		}
		if !complete {
			continue
		}
		for _, c := range missing[:min(len(missing), maxProblems)] {
			w.inText(n, c.line, t.noTemplate(c.name))
			lacking = true
		}
	}
	return lacking
}

// inText complains about a line of a text: at that line where the text is a
// block, otherwise at its beginning.
func (w *walker) inText(n *yaml.Node, line int, message string) {
	p := w.doc.problem(n, message)
	if n.Style&yaml.LiteralStyle != 0 && line > 0 {
		p.Line, p.Column = n.Line+line, 0
	}
	w.problems = append(w.problems, p)
}

var templatePlace = regexp.MustCompile(`(?s)template: [^:]*:(\d+)(?::(\d+))?: (.*)$`)

// templateError takes the place out of an error of the template packages.
func templateError(err error) (line, column int, message string) {
	m := templatePlace.FindStringSubmatch(err.Error())
	if m == nil {
		return 0, 0, "bad template: " + err.Error()
	}
	// The expression lets through digits only, and few of them.
	line, _ = strconv.Atoi(m[1])
	column, _ = strconv.Atoi(m[2])
	return line, column, "bad template: " + m[3]
}

// globsOf are the entries of templates.
func globsOf(root *yaml.Node) []string {
	var out []string
	for _, n := range globNodes(root) {
		out = append(out, n.Value)
	}
	return out
}

func globNodes(root *yaml.Node) []*yaml.Node {
	return slices.DeleteFunc(slices.Clone(elements(lookup(root, "templates"))), func(n *yaml.Node) bool { return n.Kind != yaml.ScalarNode || isNull(n) })
}

// fruitless are the entries of templates that no file comes from.
func fruitless(root *yaml.Node, files []model.ConfigFile) []*yaml.Node {
	return slices.DeleteFunc(globNodes(root), func(n *yaml.Node) bool {
		return slices.ContainsFunc(files, func(f model.ConfigFile) bool { return matchesGlob(n.Value, f.Name) })
	})
}

// call is a template's name with the line that it is called in.
type call struct {
	name string
	line int
	// in is the template that the call stands in.
	in string
}

// undefined are the calls in a text of templates that neither it nor the set
// defines, in the order of the text. name is the text's own.
func (t *templates) undefined(name, text string) ([]call, error) {
	parsed, err := texttemplate.New(name).Funcs(texttemplate.FuncMap(template.DefaultFuncs)).Parse(text)
	if err != nil {
		return nil, err
	}
	var missing []call
	for _, d := range parsed.Templates() {
		for _, c := range callsOf(d) {
			if parsed.Lookup(c.name) == nil && t.text.Lookup(c.name) == nil {
				missing = append(missing, c)
			}
		}
	}
	slices.SortFunc(missing, func(a, b call) int { return cmp.Or(a.line-b.line, strings.Compare(a.name, b.name)) })
	return slices.Compact(missing), nil
}

// callsOf are the templates that one calls; d may be nil.
func callsOf(d *texttemplate.Template) []call {
	if d == nil || d.Tree == nil {
		return nil
	}
	found := calls(d.Root)
	for i := range found {
		found[i].in = d.Name()
	}
	return found
}

// calls are the templates that a parsed text calls.
func calls(n parse.Node) []call {
	switch n := n.(type) {
	case *parse.TemplateNode:
		return []call{{name: n.Name, line: n.Line}}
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

// used are the templates that a configuration leads to, those that Alertmanager fills
// in for keys that are not there included.
func (t *templates) used(configuration any) map[string]bool {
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
	eachText(reflect.ValueOf(configuration), "", func(_, text string) {
		if seen[text] || !strings.Contains(text, "{{") {
			return
		}
		seen[text] = true
		// What does not parse is complained about elsewhere.
		if parsed, err := texttemplate.New("").Funcs(texttemplate.FuncMap(template.DefaultFuncs)).Parse(text); err == nil {
			for _, d := range parsed.Templates() {
				follow(callsOf(d))
			}
		}
	})
	return found
}
