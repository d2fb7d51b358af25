package dev_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// runReadmeCommands runs the commands of the README that need no installation against the demo.
func runReadmeCommands(t *testing.T, demo *screen) {
	t.Helper()
	readme, err := os.ReadFile("../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	if got := runInShell(t, demo, "tocsin doctor"); !strings.Contains(got, "checks passed") {
		t.Errorf("tocsin doctor has no passing checks:\n%s", got)
	}
	for _, c := range []struct{ command, want string }{
		{"alert query", "DiskFull"},
		{"raft list-peers", "leader"},
		{"snapshot save", "verified"},
		{"why", "leads to receiver oncall"},
		{"ack", "acknowledged 1 alert"},
		{"silence", "Matches 1 firing alert"},
	} {
		examples := regexp.MustCompile(`(?m)^(?:    |\$ )(tocsin `+c.command+`.*)`).FindAllStringSubmatch(string(readme), -1)
		if len(examples) == 0 {
			t.Errorf("the README has no example of tocsin %s", c.command)
		}
		for _, m := range examples {
			if got := runInShell(t, demo, m[1]); !strings.Contains(got, c.want) {
				t.Errorf("%s: the output lacks %q:\n%s", m[1], c.want, got)
			}
		}
	}
}

// runInShell runs a command line after the exports in the demo's footer, and returns its output.
// It ignores the exit code, because that of doctor depends on the machine's disk and load.
func runInShell(t *testing.T, demo *screen, line string) string {
	t.Helper()
	binary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	exports := demo.waitFor(t, `(?:export .*\n)+`)[0]
	cmd := exec.CommandContext(t.Context(), "sh", "-c", exports+`tocsin() { "$0" "$@"; }; `+line, binary)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatalf("%s: %v", line, err)
	}
	return string(out)
}
