package main_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const invariantsTopic = "docs/invariants.md"

var (
	listedInvariant = regexp.MustCompile(`(?m)^- \*\*(I\d+)\*\* `)
	citedInvariant  = regexp.MustCompile(`\bI\d+\b`)
)

// TestInvariantsAreListed checks that every invariant cited in a comment is listed in the help
// topic, and that every listed invariant is cited by a test.
func TestInvariantsAreListed(t *testing.T) {
	topic, err := os.ReadFile(invariantsTopic)
	if err != nil {
		t.Fatal(err)
	}
	tested := map[string]bool{}
	for _, m := range listedInvariant.FindAllStringSubmatch(string(topic), -1) {
		tested[m[1]] = false
	}
	if len(tested) < 10 {
		t.Fatalf("found only %d invariants in %s; has its layout changed?", len(tested), invariantsTopic)
	}
	err = filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") {
			return err
		}
		text, err := os.ReadFile(path)
		for line := range strings.Lines(string(text)) {
			_, comment, _ := strings.Cut(line, "//")
			for _, number := range citedInvariant.FindAllString(comment, -1) {
				if _, listed := tested[number]; !listed {
					t.Errorf("%s cites %s, which %s does not list: %s", path, number, invariantsTopic, strings.TrimSpace(line))
				}
				tested[number] = tested[number] || strings.HasSuffix(path, "_test.go")
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for number, cited := range tested {
		if !cited {
			t.Errorf("no test cites %s", number)
		}
	}
}
