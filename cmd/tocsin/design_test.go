package main_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// These tests pin the project's fixed design decisions. Change them only with the owner's consent.

// TestRequiredLibraries checks that the binary links each required library without a replace
// directive. It also checks that our own code imports the library, because a dependency could keep
// it linked after we have stopped using it.
func TestRequiredLibraries(t *testing.T) {
	modules := strings.Fields(goCommand(t, "list", "-deps", "-f", `{{with .Module}}{{if not .Replace}}{{.Path}}{{end}}{{end}}`, "."))
	imports := strings.Fields(goCommand(t, "list", "-deps", "-f", `{{if and .Module .Module.Main}}{{join .Imports " "}}{{end}}`, "."))
	for _, library := range []string{
		"github.com/hashicorp/raft",
		"github.com/hashicorp/raft-boltdb/v2",
		"go.etcd.io/bbolt",
		"github.com/labstack/echo/v4",
		"gopkg.in/yaml.v3",
	} {
		if !slices.Contains(modules, library) {
			t.Errorf("the binary does not link %s", library)
		}
		if !slices.Contains(imports, library) {
			t.Errorf("no package of the binary imports %s", library)
		}
	}
}

func TestTopLevelLayout(t *testing.T) {
	entries, err := os.ReadDir("../..")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range entries {
		name := e.Name()
		// git check-ignore succeeds for build output and other local files.
		if strings.HasPrefix(name, ".") || name == "bin" || exec.CommandContext(t.Context(), "git", "-C", "../..", "check-ignore", "-q", name).Run() == nil {
			continue
		}
		got = append(got, name)
	}
	want := []string{"LICENSE", "Makefile", "README.md", "cluster", "cmd", "dispatcher", "fsm", "go.mod", "go.sum", "httpapi", "store", "testdata"}
	if !slices.Equal(got, want) {
		t.Errorf("top level = %v, want %v", got, want)
	}
}

func goCommand(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v", strings.Join(args, " "), err)
	}
	return string(out)
}
