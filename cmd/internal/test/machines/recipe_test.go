//go:build system

package machines_test

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

// recipe holds the code of one section of the manual.
type recipe struct {
	t             *testing.T
	title         string
	blocks, spans []string
}

// readRecipe returns a section that must have the given number of code blocks, so that no step is left out.
func readRecipe(t *testing.T, topic, title string, blocks int) recipe {
	t.Helper()
	text, err := os.ReadFile("../../../tocsin/docs/" + topic + ".md")
	_, section, found := strings.Cut(string(text), "\n## "+title+"\n")
	if !found {
		t.Fatalf("%s.md has no section %q: %v", topic, title, err)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	r := recipe{t: t, title: title}
	r.blocks, r.spans = testkit.Code(section)
	if len(r.blocks) != blocks {
		t.Fatalf("%q has %d code blocks, want %d: %q", title, len(r.blocks), blocks, r.blocks)
	}
	return r
}

// span returns the first code span that contains text.
func (r recipe) span(text string) string {
	r.t.Helper()
	for _, span := range r.spans {
		if strings.Contains(span, text) {
			return span
		}
	}
	r.t.Fatalf("%q has no code span with %q", r.title, text)
	return ""
}

// asTyped fills in the manual's placeholders. It also ends a wait before commandTimeout does.
var asTyped = strings.NewReplacer("sudo ", "", "VERSION_amd64", newVersion+"_"+runtime.GOARCH, "--wait 3m", "--wait 45s")

// try runs commands of the manual in /root until one fails, and returns their output and the exit code.
func (m *machine) try(commands string) (string, int) {
	m.t.Helper()
	out, err := m.run("set -e; cd /root\n" + asTyped.Replace(commands))
	if failure, ok := errors.AsType[*exec.ExitError](err); ok {
		return out, failure.ExitCode()
	}
	m.must(err)
	return out, 0
}

// follow runs commands of the manual on each machine. They must succeed, except that a final doctor
// may warn, as it does of a busy host.
func follow(commands string, machines ...*machine) {
	lines := strings.Split(strings.TrimSpace(commands), "\n")
	if last := &lines[len(lines)-1]; strings.Contains(*last, "tocsin doctor") {
		*last = "{ " + *last + "\n} || test $? -eq 1"
	}
	for _, m := range machines {
		m.t.Helper()
		if out, code := m.try(strings.Join(lines, "\n")); code != 0 {
			m.t.Fatalf("%s# %s: exit code %d\n%s", m.name, commands, code, out)
		}
	}
}
