package testkit

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// NeedTool returns the path of a program, and fails the test if it is not installed.
func NeedTool(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	for _, dir := range []string{"/usr/sbin", "/sbin"} {
		if err != nil {
			path, err = exec.LookPath(filepath.Join(dir, name))
		}
	}
	if err != nil {
		t.Fatalf("%s is not installed; run make test-deps", name)
	}
	return path
}

// SkipOracle skips the test if the server under test is an Alertmanager that lacks the named
// feature. minor is the version that introduced the feature, such as 27 for 0.27, or 0 if no
// Alertmanager has it. SkipOracle never skips a test of Tocsin.
func SkipOracle(t testing.TB, minor int, feature string) {
	t.Helper()
	p := UnderTest(t)
	switch {
	case !p.Oracle:
	case minor == 0:
		t.Skipf("not supported by Alertmanager: %s", feature)
	case p.Minor < minor:
		t.Skipf("not supported by Alertmanager 0.%d: %s (needs 0.%d)", p.Minor, feature, minor)
	}
}
