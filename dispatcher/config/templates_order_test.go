package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/template"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/text/sandbox"
)

// Every two files define a template that no other file does, so the rendered text shows the whole
// order. The version is loaded in an empty directory, as on another node.
func TestTemplatesLoadInAlertmanagersOrder(t *testing.T) {
	names := []string{
		"etc/a.tmpl", "etc/z.tmpl", "etc/..data/a.tmpl",
		"etc/t/a.tmpl", "etc/t/z.tmpl", "etc/t-x/a.tmpl", "etc/t.d/a.tmpl", "etc/t x/a.tmpl", "etc/t2/a.tmpl",
		"etc/t/u/a.tmpl", "etc/t/u-x/a.tmpl", "etc/t-x/u/a.tmpl",
		"far/a.tmpl", "far/t/a.tmpl", "far/t-x/a.tmpl",
	}
	files := make(map[string]string)
	var pairs []string
	for i, a := range names {
		for _, b := range names[:i] {
			pairs = append(pairs, a+" or "+b)
			for _, name := range []string{a, b} {
				files[name] += fmt.Sprintf(`{{ define "%s or %s" }}%s{{ end }}`, a, b, name)
			}
		}
	}
	root := writeFiles(t, files)
	t.Chdir(filepath.Join(root, "etc"))
	for _, patterns := range []string{
		"*/*.tmpl",
		"*/*/*.tmpl",
		"t*/u*/a.tmpl",
		"t[^2]*/a.tmpl, t/a.tmpl",
		"./t*//?.tmpl",
		"ROOT/*/*/*.tmpl",
		"../far/*/*.tmpl",
		"*/*.tmpl, *.tmpl",
		"*.tmpl, */*.tmpl",
		"*.tmpl, t/*.tmpl",
		"*/*/*.tmpl, */*.tmpl",
		"t-x/*.tmpl, */*.tmpl, t/a.tmpl",
		"*/*.tmpl, ROOT/far/*/*.tmpl",
		"ROOT/far/*/*.tmpl, */*.tmpl, ROOT/far/*.tmpl",
		"*.tmpl, t/*.tmpl, ROOT/none/*/*.tmpl",
		"t-x/*.tmpl, ROOT/etc/*/*.tmpl",
		"ROOT/etc/*/*.tmpl, t/*.tmpl",
		"../far/*/*.tmpl, */*.tmpl, ../far/*.tmpl",
		"ROOT/far/*/*.tmpl, ../far/t/*.tmpl",
		"../etc/t*/*.tmpl, *.tmpl",
	} {
		list := strings.NewReplacer("ROOT", root, ", ", "', '").Replace(patterns)
		text := "templates: ['" + list + "']\nroute: {receiver: r}\nreceivers: [{name: r}]\n"
		if err := os.WriteFile("am.yml", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, main := range []string{"am.yml", filepath.Join(root, "etc/am.yml")} {
			upstream, err := amconfig.LoadFile(main)
			if err != nil {
				t.Fatal(err)
			}
			set, err := template.FromGlobs(upstream.Templates)
			if err != nil {
				t.Fatal(err)
			}
			v, err := config.Bundle(main)
			if err != nil {
				t.Fatal(err)
			}
			c, err := config.Load(v, config.Options{BaseDir: t.TempDir()})
			if err != nil {
				t.Fatal(err)
			}
			for _, pair := range pairs {
				// If neither file matches a pattern, both calls fail and return no text.
				call := fmt.Sprintf("{{ template %q }}", pair)
				want, _ := set.ExecuteTextString(call, nil)
				got, _ := c.Template.ExecuteTextString(sandbox.WrapAll(call, nil), &template.Data{})
				if got != want {
					t.Errorf("%s in %s: of %s, %q wins, want %q", patterns, main, pair, got, want)
					break
				}
			}
		}
	}
}
