package main

import (
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// TestLinkedModulesHaveLicenses fails as soon as a dependency without a license is added.
func TestLinkedModulesHaveLicenses(t *testing.T) {
	s, err := listSources("tocsin/cmd/tocsin", runtime.GOOS, runtime.GOARCH)
	noError(t, err)
	files := s.licenseFiles(".")
	if !strings.Contains(string(files[0].text), "Apache License") {
		t.Error("our own license is missing")
	}
	for _, want := range []string{"\nstdlib go1.", "\ngithub.com/hashicorp/raft v", "Mozilla Public License", "--- NOTICE ---", "--- PATENTS ---"} {
		if !strings.Contains(string(files[1].text), want) {
			t.Errorf("the notices lack %q", want)
		}
	}
}

func TestReadModule(t *testing.T) {
	for name, c := range map[string]struct{ files, want []string }{
		"copied code": {
			files: []string{"COPYING", "NOTICE.txt", "license.go", "README", "a/LICENSE.md", "unlinked/LICENSE"},
			want:  []string{"COPYING", "NOTICE.txt", "a/LICENSE.md"},
		},
		"no license":                     {files: []string{"NOTICE", "license.go"}},
		"license only in a subdirectory": {files: []string{"a/LICENSE"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir, files := t.TempDir(), fstest.MapFS{"a/b/b.go": {}}
			for _, f := range c.files {
				files[f] = &fstest.MapFile{}
			}
			noError(t, os.CopyFS(dir, files))
			m, err := readModule(listedModule{Path: "example.com/m", Dir: dir}, []string{filepath.Join(dir, "a/b")})
			if c.want == nil && (err == nil || !strings.Contains(err.Error(), "example.com/m has no license file")) {
				t.Errorf("error = %v, want one that names the module", err)
			}
			if got := slices.Sorted(maps.Keys(m.texts)); !slices.Equal(got, c.want) {
				t.Errorf("texts = %q (%v), want %q", got, err, c.want)
			}
		})
	}
}

func TestOutdatedBinaryIsRejected(t *testing.T) {
	s := fakeBuild("linux-amd64").binaries[0].sources
	for version, wantOK := range map[string]bool{"v2.0.0+incompatible": true, "v1.0.0": false} {
		err := s.checkCovers(&debug.BuildInfo{GoVersion: "go1.26.8", Deps: []*debug.Module{{Path: "example.com/a", Version: version}}})
		if (err == nil) != wantOK {
			t.Errorf("binary with %s: error = %v", version, err)
		}
	}
}
