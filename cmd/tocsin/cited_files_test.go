package main_test

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// citedFile matches the name of a Go file, with or without directories. It skips a suffix such as _test.go.
var citedFile = regexp.MustCompile(`\b[a-z][\w/]*\.go\b`)

// foreignFiles holds the cited files that belong to other projects.
var foreignFiles = []string{"aws/retry/standard.go"}

// TestCitedFiles fails when a file is renamed, but a comment still has its old name. A comment may name a file of
// another package without the directory, so any file of that name will do.
func TestCitedFiles(t *testing.T) {
	var paths []string
	for _, top := range []string{"cluster", "cmd", "dispatcher", "fsm", "httpapi", "store"} {
		err := filepath.WalkDir(filepath.Join("../..", top), func(path string, _ fs.DirEntry, err error) error {
			if filepath.Ext(path) == ".go" {
				paths = append(paths, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	found := 0
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, comment := range file.Comments {
			for _, name := range citedFile.FindAllString(comment.Text(), -1) {
				if slices.ContainsFunc(paths, func(p string) bool { return strings.HasSuffix(p, "/"+name) }) {
					found++
				} else if !slices.Contains(foreignFiles, name) {
					t.Errorf("%s names %s, which does not exist", path, name)
				}
			}
		}
	}
	if found < 100 {
		t.Errorf("found %d cited files, want at least 100: is the pattern still right?", found)
	}
}
