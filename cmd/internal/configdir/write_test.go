//go:build unix

package configdir

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

const mainYAML = "# a comment\ntemplates: ['t/*.tmpl']\n"

func writeFile(t *testing.T, name, text string, mode fs.FileMode) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(name, mode); err != nil { // whatever the umask
		t.Fatal(err)
	}
}

func expectFile(t *testing.T, name, text string, mode fs.FileMode) {
	t.Helper()
	got, err := os.ReadFile(name)
	if err != nil || string(got) != text {
		t.Fatalf("%s = %q, %v; want %q", name, got, err, text)
	}
	if info, err := os.Stat(name); err != nil || info.Mode().Perm() != mode {
		t.Errorf("%s: %v, %v; want mode %v", name, info.Mode(), err, mode)
	}
}

// After an export, a node must read exactly the exported version, and no edit may be lost.
func TestWriteUpdatesAConfigurationDirectory(t *testing.T) {
	dir := t.TempDir()
	main := filepath.Join(dir, "am.yml")
	writeFile(t, main, "# an edit\n", 0o640)
	writeFile(t, filepath.Join(dir, config.ExtensionsFile), "time_zone: UTC\n", 0o600)
	writeFile(t, filepath.Join(dir, "t", "deleted.tmpl"), "deleted", 0o600)
	writeFile(t, filepath.Join(dir, "smtp.password"), "unrelated", 0o600)
	owner := os.Geteuid()
	if owner == 0 {
		owner = 65534
		if err := os.Chown(main, owner, owner); err != nil {
			t.Fatal(err)
		}
	}
	v := &model.ConfigVersion{YAML: []byte(mainYAML), Templates: []model.ConfigFile{{Name: "t/new.tmpl", Text: []byte("new")}}}

	result, err := Write(dir, "am.yml", v, true)
	if err != nil {
		t.Fatal(err)
	}
	if onDisk, err := config.Bundle(main); err != nil || onDisk.Sum() != v.Sum() {
		t.Errorf("a node would read %+v, %v; want %+v", onDisk, err, v)
	}
	for name, text := range map[string]string{main: mainYAML, filepath.Join(dir, "t", "new.tmpl"): "new"} {
		expectFile(t, name, text, 0o640)
		if info, _ := os.Stat(name); int(info.Sys().(*syscall.Stat_t).Uid) != owner {
			t.Errorf("%s does not belong to user %d", name, owner)
		}
	}
	expectFile(t, filepath.Join(dir, "smtp.password"), "unrelated", 0o600)
	for name, text := range map[string]string{"am.yml": "# an edit\n", config.ExtensionsFile: "time_zone: UTC\n", "t/deleted.tmpl": "deleted"} {
		expectFile(t, filepath.Join(result.KeptIn, name+".old"), text, 0o600)
	}

	if again, err := Write(dir, "am.yml", v, true); err != nil || again.KeptIn != "" {
		t.Errorf("a second Write = %+v, %v; want no replaced files", again, err)
	}
}

// The names come from a node, and root may run the export.
func TestWriteStaysInTheDirectory(t *testing.T) {
	parent := t.TempDir()
	dir := filepath.Join(parent, "out")
	v := &model.ConfigVersion{YAML: []byte(mainYAML), Templates: []model.ConfigFile{{Name: "../escaped.tmpl", Text: []byte("x")}}}
	if _, err := Write(dir, "am.yml", v, true); err != nil {
		t.Fatal(err)
	}
	expectFile(t, filepath.Join(dir, config.OutsideDir, "escaped.tmpl"), "x", 0o600)

	if _, err := Write(dir, "../escaped.yml", v, true); err == nil {
		t.Error("Write accepted a main file outside the directory")
	}
	if err := os.Symlink(parent, filepath.Join(dir, "t")); err != nil {
		t.Fatal(err)
	}
	v.Templates[0].Name = "t/escaped.tmpl"
	if _, err := Write(dir, "am.yml", v, true); err == nil {
		t.Error("Write followed a link out of the directory")
	}
	if entries, err := os.ReadDir(parent); err != nil || len(entries) != 1 {
		t.Errorf("the parent directory holds %v, %v; want only the export", entries, err)
	}
}

// withTemplates returns a version whose pattern is absolute. texts holds pairs of a base name and a text.
func withTemplates(dir string, texts ...string) *model.ConfigVersion {
	v := &model.ConfigVersion{YAML: []byte("templates: ['" + dir + "/*.tmpl']\n")}
	for i := 0; i < len(texts); i += 2 {
		v.Templates = append(v.Templates, model.ConfigFile{Name: filepath.Join(dir, texts[i]), Text: []byte(texts[i+1])})
	}
	return v
}

func expectBundle(t *testing.T, dir string, want *model.ConfigVersion) {
	t.Helper()
	got, err := config.Bundle(filepath.Join(dir, "am.yml"))
	if err != nil {
		t.Fatal(err)
	}
	if got.Sum() != want.Sum() {
		t.Errorf("%s has the templates %q, want %q", dir, got.Templates, want.Templates)
	}
}

// writeOldTemplate writes a file that is clearly older than the export.
func writeOldTemplate(t *testing.T, name, text string) {
	t.Helper()
	writeFile(t, name, text, 0o644)
	if err := os.Chtimes(name, time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
}

const oldTemplate, newTemplate = `{{ define "a" }}old{{ end }}`, `{{ define "a" }}new{{ end }}`

// The cluster has changed, added and deleted a template. The node's are outdated.
func TestWriteWithAnAbsolutePattern(t *testing.T) {
	for _, place := range []string{"elsewhere", "node/templates"} {
		t.Run(place, func(t *testing.T) {
			parent := t.TempDir()
			node, fresh, templates := filepath.Join(parent, "node"), filepath.Join(parent, "fresh"), filepath.Join(parent, place)
			changed := filepath.Join(templates, "changed.tmpl")
			writeOldTemplate(t, changed, oldTemplate)
			writeOldTemplate(t, filepath.Join(templates, "deleted.tmpl"), oldTemplate)
			v := withTemplates(templates, "added.tmpl", "text", "changed.tmpl", newTemplate)

			// Any other directory gets copies, and the node's files stay as they are.
			if _, err := Write(fresh, "am.yml", v, false); err != nil {
				t.Fatal(err)
			}
			expectBundle(t, fresh, v)
			expectFile(t, changed, oldTemplate, 0o644)

			result, err := Write(node, "am.yml", v, true)
			if err != nil {
				t.Fatal(err)
			}
			expectBundle(t, node, v)
			expectFile(t, changed, newTemplate, 0o644)
			kept := changed
			if place != "elsewhere" {
				kept = "templates/changed.tmpl"
			}
			expectFile(t, filepath.Join(result.KeptIn, kept+".old"), oldTemplate, 0o600)
		})
	}
}

// The node lacks the templates' directory at first. Later, a deployment creates it.
func TestCopiesStandInUntilTheOriginalChanges(t *testing.T) {
	dir, templates := t.TempDir(), filepath.Join(t.TempDir(), "templates")
	v := withTemplates(templates, "a.tmpl", oldTemplate)
	if _, err := Write(dir, "am.yml", v, true); err != nil {
		t.Fatal(err)
	}
	expectBundle(t, dir, v)

	original := filepath.Join(templates, "a.tmpl")
	writeFile(t, original, newTemplate, 0o600)
	expectBundle(t, dir, withTemplates(templates, "a.tmpl", newTemplate))

	// Another export counts again, although the copy has the right text already.
	writeOldTemplate(t, original, newTemplate)
	if err := os.Chtimes(filepath.Join(dir, config.OutsideDir, original), time.Time{}, time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := Write(dir, "am.yml", v, false); err != nil {
		t.Fatal(err)
	}
	expectBundle(t, dir, v)
}

func TestWriteChangesOnlyTemplatesOutsideTheDirectory(t *testing.T) {
	etc := t.TempDir()
	writeFile(t, filepath.Join(etc, "a.tmpl"), oldTemplate, 0o600)
	target := filepath.Join(etc, "system.conf")
	writeFile(t, target, "important", 0o600)
	if err := os.Symlink("system.conf", filepath.Join(etc, "link.tmpl")); err != nil {
		t.Fatal(err)
	}
	for _, templates := range [][]model.ConfigFile{
		{{Name: target, Text: []byte(newTemplate)}},
		{{Name: filepath.Join(etc, "link.tmpl"), Text: []byte(newTemplate)}},
		nil, // the pattern matches a file that the version lacks
	} {
		v := &model.ConfigVersion{YAML: []byte("templates: ['" + etc + "/*.conf']\n"), Templates: templates}
		if _, err := Write(t.TempDir(), "am.yml", v, true); err != nil {
			t.Error(err)
		}
		expectFile(t, target, "important", 0o600)
		expectFile(t, filepath.Join(etc, "link.tmpl"), "important", 0o600)
	}
}

// An apply of the directory would bring back the file of a team that the version lacks.
func TestWriteRemovesOtherTeams(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "teams/gone.yml"), "route: {}", 0o600)
	writeFile(t, filepath.Join(dir, "teams/db.test.yml"), "- name: a", 0o600)
	result, err := Write(dir, config.MainFile, &model.ConfigVersion{YAML: []byte(mainYAML), Teams: []model.ConfigFile{{Name: "db", Text: []byte("a")}}}, false)
	if err != nil {
		t.Fatal(err)
	}
	if teams, err := config.ReadTeams(dir); err != nil || len(teams) != 1 || teams[0].Name != "db" {
		t.Errorf("ReadTeams() = %q, %v; want only db", teams, err)
	}
	expectFile(t, filepath.Join(result.KeptIn, "teams/gone.yml.old"), "route: {}", 0o600)
	expectFile(t, filepath.Join(dir, "teams/db.test.yml"), "- name: a", 0o600)
}
