package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Need skips the test with the given reason if a prerequisite is not available. With CI=true or
// TOCSIN_REQUIRE_ALL=1, it fails the test instead, since a skip would go unnoticed.
func Need(t testing.TB, available bool, reason string) {
	t.Helper()
	switch {
	case available:
	case requireAll():
		t.Fatalf("cannot run here, and skipping is not allowed: %s", reason)
	default:
		t.Skipf("cannot run here: %s", reason)
	}
}

// requireAll reports whether skipping a test is a failure.
func requireAll() bool {
	return os.Getenv("CI") == "true" || os.Getenv(envRequireAll) == "1"
}

// NeedTool returns the path of a required program. See Need.
func NeedTool(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	for _, dir := range []string{"/usr/sbin", "/sbin"} {
		if err != nil {
			path, err = exec.LookPath(filepath.Join(dir, name))
		}
	}
	Need(t, err == nil, name+" is not installed")
	return path
}

// NeedRoot requires the test to run as root. See Need.
func NeedRoot(t testing.TB) {
	t.Helper()
	Need(t, os.Geteuid() == 0, "this needs root (namespaces, mounts)")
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
