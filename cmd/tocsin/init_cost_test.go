package main_test

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// Every command pays for the initialization of all packages, and with a small installation that is most
// of its time. The usual cause is a regular expression with a counted repetition, such as {1,200}.
func TestInitializationAllocatesLittle(t *testing.T) {
	const maxBytes = 1100 << 10
	// The test binary has all packages of the program.
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^$")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, trace)
	}
	total, lines := 0, ""
	for _, m := range regexp.MustCompile(`(?m)^init `+module+`(\S+) .* (\d+) bytes.*\n`).FindAllStringSubmatch(string(trace), -1) {
		if isTestCode := strings.Contains(m[1], "test"); !isTestCode {
			bytes, _ := strconv.Atoi(m[2])
			total, lines = total+bytes, lines+m[0]
		}
	}
	if !strings.Contains(lines, module+"dispatcher/config ") {
		t.Fatalf("the trace lacks the program's packages:\n%s", trace)
	}
	if total > maxBytes {
		t.Errorf("our packages allocate %d bytes at initialization, want at most %d; build large values on first use:\n%s", total, maxBytes, lines)
	}
}
