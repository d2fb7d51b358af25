package config_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/alertmanager/template"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/text/sandbox"
	"tocsin/fsm/model"
)

// writeFiles creates files in a new directory, and returns its path.
func writeFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		p := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(p, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestBundle(t *testing.T) {
	outside := writeFiles(t, map[string]string{"far.tmpl": `{{ define "far" }}far{{ end }}`})
	dir := writeFiles(t, map[string]string{
		"am.yml": "templates: ['z/*.tmpl', 'a/*.tmpl', 'a/x.tmpl', 'none/*.tmpl', '" + outside + "/*.tmpl']\n" +
			"route: {receiver: r}\nreceivers: [{name: r}]\n",
		"a/x.tmpl": `{{ define "who" }}a{{ end }}`,
		"z/x.tmpl": `{{ define "who" }}z{{ end }}{{ define "only" }}z{{ end }}`,
		"z/y.tmpl": "whole file",
	})
	v, err := config.Bundle(filepath.Join(dir, "am.yml"))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range v.Templates {
		names = append(names, f.Name)
	}
	want := []string{filepath.ToSlash(filepath.Join(outside, "far.tmpl")), "a/x.tmpl", "z/x.tmpl", "z/y.tmpl"}
	if !slices.Equal(names, want) {
		t.Errorf("templates are %q, want %q", names, want)
	}
	if v.SHA256 != v.Sum() || v.SHA256 == [32]byte{} {
		t.Error("SHA256 is zero or differs from Sum()")
	}
	c, err := config.Load(v, config.Options{BaseDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	// The configuration lists z before a, so a's definition wins.
	got, err := c.Template.ExecuteTextString(sandbox.WrapAll(`{{ template "who" }} {{ template "only" }} {{ template "far" }} {{ template "y.tmpl" }}`, nil), &template.Data{})
	if err != nil || got != "a z far whole file" {
		t.Errorf("text templates render %q, %v; want each name's winning definition", got, err)
	}
	html, err := c.Template.ExecuteHTMLString(sandbox.WrapAll(`{{ template "who" }} {{ template "y.tmpl" }}`, nil), &template.Data{})
	if err != nil || html != "a whole file" {
		t.Errorf("HTML templates render %q, %v; want each name's winning definition", html, err)
	}
}

func TestBundleErrors(t *testing.T) {
	if _, err := config.Bundle(filepath.Join(t.TempDir(), "none.yml")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Bundle(missing file) = %v, want fs.ErrNotExist", err)
	}
	dir := writeFiles(t, map[string]string{"am.yml": "templates: ['[']\nroute: 1"})
	if _, err := config.Bundle(filepath.Join(dir, "am.yml")); !errors.Is(err, filepath.ErrBadPattern) {
		t.Errorf("Bundle(bad pattern) = %v, want filepath.ErrBadPattern", err)
	}
	dir = writeFiles(t, map[string]string{"am.yml": "\t"})
	v, err := config.Bundle(filepath.Join(dir, "am.yml"))
	if err != nil || string(v.YAML) != "\t" {
		t.Errorf("Bundle(invalid YAML): error = %v, want the text bundled unchanged", err)
	}
}

// Problems in template files have the file's name and line.
func TestTemplateProblems(t *testing.T) {
	yaml := "templates: ['*.tmpl']\nroute: {receiver: r}\nreceivers: [{name: r, slack_configs: [{api_url: 'http://x.example', title: '{{ template \"mine\" . }}'}]}]\n"
	for _, tc := range []struct{ file, want string }{
		{`{{ define "mine" }}{{ end }}`, ""},
		{"\n\n{{ define \"mine\" }}{{ if }}{{ end }}{{ end }}", "a.tmpl:3: bad template: missing value for if"},
		{"\n{{ define \"mine\" }}{{ .Status | uppercase }}{{ end }}", `a.tmpl:2: bad template: function "uppercase" not defined`},
		{"\n{{ define \"mine\" }}{{ template \"your\" }}{{ end }}", `a.tmpl:2: there is no template "your"`},
		{`{{ define "mime" }}{{ end }}`, `x.yml:3:76: there is no template "mine"; did you mean mime?`},
	} {
		v := &model.ConfigVersion{YAML: []byte(yaml), Templates: []model.ConfigFile{{Name: "a.tmpl", Text: []byte(tc.file)}}}
		got := config.CheckVersion("x.yml", v, config.Options{}).Error()
		first, _, _ := strings.Cut(got, "\n")
		if got != tc.want && (tc.want == "" || !strings.Contains(got, tc.want)) {
			t.Errorf("%q: problems are %q, want %q", tc.file, first, tc.want)
		}
	}
	// Without the files, it is unknown whether the template exists.
	if ps := config.Check("x.yml", []byte(yaml)); len(ps) > 0 {
		t.Errorf("Check() = %v, want no problems", ps)
	}
}

// Alertmanager copies the set for each field of each message, so only the sandbox has the definitions.
func TestTemplateSetHasNoDefinitions(t *testing.T) {
	c, err := config.Load(&model.ConfigVersion{YAML: []byte("route: {receiver: r}\nreceivers: [{name: r}]\n")}, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Template.ExecuteTextString(`{{ template "__alertmanager" }}`, nil); err == nil {
		t.Errorf("a named template renders %q outside the sandbox, want an error", got)
	}
}

// Alertmanager reads a file again for the second pattern that matches it, and the last definition
// wins.
func TestFileOfTwoPatterns(t *testing.T) {
	c, err := config.Load(&model.ConfigVersion{
		YAML: []byte("templates: [custom.tmpl, '*.tmpl']\nroute: {receiver: r}\nreceivers: [{name: r}]\n"),
		Templates: []model.ConfigFile{
			{Name: "base.tmpl", Text: []byte(`{{ define "team" }}base{{ end }}`)}, {Name: "custom.tmpl", Text: []byte(`{{ define "team" }}custom{{ end }}`)},
		},
	}, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Template.ExecuteTextString(sandbox.WrapAll(`{{ template "team" }}`, nil), &template.Data{}); err != nil || got != "custom" {
		t.Errorf("template renders %q, %v; want custom", got, err)
	}
}
