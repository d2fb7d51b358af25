package app_test

import (
	"os"
	"strings"
	"testing"

	"tocsin/cmd/internal/app"
)

// Tests are built without linker flags, as `go install` builds.
func TestVersionIsInTheChangelog(t *testing.T) {
	changelog, err := os.ReadFile("../../tocsin/docs/changelog.md")
	if heading := "\n## " + app.Version() + " "; err != nil || !strings.Contains(string(changelog), heading) {
		t.Errorf("the changelog lacks %q (error: %v)", heading, err)
	}
}
