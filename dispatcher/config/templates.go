package config

import (
	"cmp"
	"fmt"
	htmltemplate "html/template"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	texttemplate "text/template"
	"text/template/parse"

	"github.com/prometheus/alertmanager/template"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify/render"
	"tocsin/dispatcher/text/sandbox"
	"tocsin/fsm/model"
)

// templates is Alertmanager's default template set, plus the template files of a version.
type templates struct {
	// set has no definitions, because Alertmanager copies it for each field of each message. Its texts
	// reach them through the sandbox. full has them, for the few texts that run outside the sandbox.
	set, full *template.Template
	// text is the half of full that has the definitions. The sandbox builds HTML from them too.
	text *texttemplate.Template
	// sandbox runs template texts, which may call the templates in the set.
	sandbox *sandbox.Sandbox
	// builtin has the templates as they were before any file was added. replaced names those that
	// useLayouts has replaced.
	builtin  map[string]*parse.Tree
	replaced map[string]bool
	// summaryUsers is set by findSummaryUsers.
	summaryUsers []string
}

// newTemplates returns a set with only the default templates.
func newTemplates() (*templates, error) {
	t := &templates{}
	addFuncs := func(text *texttemplate.Template, html *htmltemplate.Template) { render.AddFuncs(t.sandbox, text, html) }
	var err error
	t.full, err = template.New(func(text *texttemplate.Template, _ *htmltemplate.Template) {
		t.text, t.sandbox = text, render.NewSandbox(text)
	}, addFuncs)
	if err == nil {
		t.set, err = template.New(addFuncs)
	}
	if err == nil {
		err = t.addDefaults()
	}
	if err != nil {
		return nil, fmt.Errorf("read Alertmanager's templates: %w", err)
	}
	if err := t.markSubject(); err != nil {
		return nil, fmt.Errorf("mark Alertmanager's subject: %w", err)
	}
	if err := t.addWorstAlerts(); err != nil {
		return nil, fmt.Errorf("add the worst alerts: %w", err)
	}
	if err := t.defuseSlackTitle(); err != nil {
		return nil, fmt.Errorf("replace Slack's title: %w", err)
	}
	if err := t.addLayouts(); err != nil {
		return nil, fmt.Errorf("read Tocsin's templates: %w", err)
	}
	return t, nil
}

// add parses a template file. As in Alertmanager, the file's top-level text becomes a template
// named after its base name, and later definitions replace earlier ones.
func (t *templates) add(f model.ConfigFile) error {
	name := path.Base(f.Name)
	if _, err := t.text.New(name).Parse(string(f.Text)); err != nil {
		return fmt.Errorf("parse template: %w", err)
	}
	return nil
}

// names returns the names of all defined templates.
func (t *templates) names() []string {
	var out []string
	for _, d := range t.text.Templates() {
		out = append(out, d.Name())
	}
	return out
}

// inLoadOrder returns files in the order in which Alertmanager would read them: by glob, then by
// each element of the path, because filepath.Glob sorts one directory at a time. Alertmanager reads a
// file once for each glob that matches it, and the last definition of a template wins. A file is
// therefore ranked by the last glob that it matches.
func inLoadOrder(files []model.ConfigFile, globs []string) []model.ConfigFile {
	ranks := make(map[string]int, len(files))
	for _, f := range files {
		ranks[f.Name] = lastGlobOf(f.Name, globs)
	}
	out := slices.Clone(files)
	slices.SortStableFunc(out, func(a, b model.ConfigFile) int {
		return cmp.Or(ranks[a.Name]-ranks[b.Name], slices.Compare(strings.Split(a.Name, "/"), strings.Split(b.Name, "/")))
	})
	return out
}

// lastGlobOf returns the index of the last glob that matches the named file, or len(globs) if none does.
//
// A name has the form of that glob (see readTemplates), so the whole name must match. Otherwise
// a.tmpl would count as a file of custom/*.tmpl. Only the ends can be compared for a glob that starts
// with "../", whose names depend on the directory, and for a name that a client of the API has chosen.
func lastGlobOf(name string, globs []string) int {
	matchesWhole := func(glob string) bool {
		return path.IsAbs(glob) == path.IsAbs(name) && strings.Count(glob, "/") == strings.Count(name, "/") && matchesGlob(glob, name)
	}
	matchesFromParent := func(glob string) bool {
		parents := parentPrefix.FindString(glob)
		return parents != "" && matchesGlob(glob[len(parents):], name)
	}
	for _, matches := range []func(glob string) bool{
		func(glob string) bool { return matchesWhole(glob) || path.IsAbs(name) && matchesFromParent(glob) },
		matchesFromParent,
		func(glob string) bool { return matchesGlob(glob, name) },
	} {
		for i, glob := range slices.Backward(globs) {
			if matches(path.Clean(glob)) {
				return i
			}
		}
	}
	return len(globs)
}

var parentPrefix = regexp.MustCompile(`^(\.\./)+`)

// matchesGlob reports whether the named file could have matched glob. File names are relative to an
// unknown directory, so it compares only the ends of the two paths: as many elements as the shorter
// one has.
func matchesGlob(glob, name string) bool {
	g, n := strings.Split(path.Clean(glob), "/"), strings.Split(path.Clean(name), "/")
	last := min(len(g), len(n))
	ok, err := path.Match(strings.Join(g[len(g)-last:], "/"), strings.Join(n[len(n)-last:], "/"))
	return ok && err == nil
}

// addFiles adds the template files in the given order. It skips each file that does not parse, and
// returns a problem for it.
func (t *templates) addFiles(files []model.ConfigFile) (invalid Problems) {
	for _, f := range files {
		if err := t.add(f); err != nil {
			line, column, message := splitTemplateError(err)
			invalid = append(invalid, Problem{File: f.Name, Line: line, Column: column, Message: message})
		}
	}
	return invalid
}

func (t *templates) undefinedMessage(name string) string {
	return fmt.Sprintf("there is no template %q%s", name, DidYouMean(name, t.names()))
}

// checkInlineTemplates reports the mistakes in templates of the YAML document. It checks calls only
// if haveAllFiles is set, meaning that t has all template files.
func (w *walker) checkInlineTemplates(t *templates, texts []position, haveAllFiles bool) {
	for _, p := range texts {
		n := p.node
		if w.failed[n] || w.stopped() {
			continue
		}
		missing, err := t.undefinedCalls("", n.Value)
		if err != nil {
			line, _, message := splitTemplateError(err)
			w.problems = append(w.problems, w.problemInText(n, line, message))
			continue
		}
		if !haveAllFiles {
			continue
		}
		for _, c := range missing[:min(len(missing), maxProblems)] {
			w.problems = append(w.problems, w.problemInText(n, c.line, t.undefinedMessage(c.name)))
		}
	}
}

// problemInText returns a problem at a line within a string value. That line can be located in the
// file only if the string is a literal block (|). For other strings, the problem points to the
// start of the string.
func (w *walker) problemInText(n *yaml.Node, line int, message string) Problem {
	p := w.doc.problem(n, message)
	if n.Style&yaml.LiteralStyle != 0 && line > 0 {
		p.Line, p.Column = n.Line+line, 0
	}
	return p
}

var templateErrorPosition = regexp.MustCompile(`(?s)template: [^:]*:(\d+)(?::(\d+))?: (.*)$`)

// splitTemplateError extracts the position from an error of the template packages.
func splitTemplateError(err error) (line, column int, message string) {
	m := templateErrorPosition.FindStringSubmatch(err.Error())
	if m == nil {
		return 0, 0, "bad template: " + err.Error()
	}
	// The expression matches only digits.
	line, _ = strconv.Atoi(m[1])
	column, _ = strconv.Atoi(m[2])
	return line, column, "bad template: " + m[3]
}

// globsOf returns the patterns listed under templates.
func globsOf(root *yaml.Node) []string {
	var out []string
	for _, n := range globNodes(root) {
		out = append(out, n.Value)
	}
	return out
}

func globNodes(root *yaml.Node) []*yaml.Node {
	return slices.DeleteFunc(slices.Clone(elements(lookup(root, "templates"))), func(n *yaml.Node) bool {
		return n.Kind != yaml.ScalarNode || isNull(n)
	})
}

// unmatchedGlobs returns the patterns under templates that match none of the files.
func unmatchedGlobs(root *yaml.Node, files []model.ConfigFile) []*yaml.Node {
	return slices.DeleteFunc(globNodes(root), func(n *yaml.Node) bool {
		return slices.ContainsFunc(files, func(f model.ConfigFile) bool { return matchesGlob(n.Value, f.Name) })
	})
}
