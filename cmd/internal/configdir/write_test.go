//go:build unix

package configdir

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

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

	result, err := Write(dir, "am.yml", v)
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

	if again, err := Write(dir, "am.yml", v); err != nil || again.KeptIn != "" {
		t.Errorf("a second Write = %+v, %v; want no replaced files", again, err)
	}
}

// The names come from a node, and root may run the export.
func TestWriteStaysInTheDirectory(t *testing.T) {
	parent := t.TempDir()
	dir := filepath.Join(parent, "out")
	v := &model.ConfigVersion{YAML: []byte(mainYAML), Templates: []model.ConfigFile{{Name: "../escaped.tmpl", Text: []byte("x")}}}
	if _, err := Write(dir, "am.yml", v); err != nil {
		t.Fatal(err)
	}
	expectFile(t, filepath.Join(dir, outsideDir, "escaped.tmpl"), "x", 0o600)

	if _, err := Write(dir, "../escaped.yml", v); err == nil {
		t.Error("Write accepted a main file outside the directory")
	}
	if err := os.Symlink(parent, filepath.Join(dir, "t")); err != nil {
		t.Fatal(err)
	}
	v.Templates[0].Name = "t/escaped.tmpl"
	if _, err := Write(dir, "am.yml", v); err == nil {
		t.Error("Write followed a link out of the directory")
	}
	if entries, err := os.ReadDir(parent); err != nil || len(entries) != 1 {
		t.Errorf("the parent directory holds %v, %v; want only the export", entries, err)
	}
}
