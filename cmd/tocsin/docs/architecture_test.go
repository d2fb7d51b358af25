package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"tocsin/cmd/tocsin/docs"
)

// These patterns match references in architecture.md: a path, a file followed by one of its
// declarations, and a declaration in a package under fsm.
var (
	namedPath   = regexp.MustCompile("`([a-z0-9_]+(?:/[a-z0-9_.]+)+)`")
	namedInFile = regexp.MustCompile("`([a-z0-9_/]+\\.go)`,\\s+`(\\w+)`")
	namedInFSM  = regexp.MustCompile("`([a-z]+)\\.([A-Z]\\w*)`")
)

const root = "../../.."

// TestArchitectureReferences fails when code moves and architecture.md is not updated.
func TestArchitectureReferences(t *testing.T) {
	topic, err := docs.Find("architecture")
	if err != nil {
		t.Fatal(err)
	}
	findAll := func(pattern *regexp.Regexp, atLeast int) [][]string {
		all := pattern.FindAllStringSubmatch(topic.Text, -1)
		if len(all) < atLeast {
			t.Errorf("only %d matches of %v: is the pattern still right?", len(all), pattern)
		}
		return all
	}
	for _, m := range findAll(namedPath, 40) {
		if _, err := os.Stat(filepath.Join(root, m[1])); err != nil {
			t.Errorf("architecture.md names %s, which does not exist", m[1])
		}
	}
	for _, m := range findAll(namedInFile, 25) {
		if !isDeclared(t, m[1], m[2]) {
			t.Errorf("%s has no function or type %s", m[1], m[2])
		}
	}
	for _, m := range findAll(namedInFSM, 4) {
		if !isDeclared(t, "fsm/"+m[1]+"/*.go", m[2]) {
			t.Errorf("package %s has no function or type %s", m[1], m[2])
		}
	}
}

// isDeclared reports whether a file that matches glob declares a function, method or type with the
// given name.
func isDeclared(t *testing.T, glob, name string) bool {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(root, glob))
	if err != nil {
		t.Fatal(err)
	}
	declaration := regexp.MustCompile(`(?m)^(?:func (?:\([^)]*\) )?|type )` + name + `\b`)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if declaration.Match(text) {
			return true
		}
	}
	return false
}
