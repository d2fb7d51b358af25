package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Need skips the test with the reason why unless have is true. With CI=true or EnvRequireAll it
// fails the test instead, since a skip would go unnoticed.
func Need(t testing.TB, have bool, why string) {
	t.Helper()
	switch {
	case have:
	case requireAll():
		t.Fatalf("cannot run here, and skipping is not allowed: %s", why)
	default:
		t.Skipf("cannot run here: %s", why)
	}
}

// requireAll reports whether skipping a test is a failure.
func requireAll() bool {
	return os.Getenv("CI") == "true" || os.Getenv(EnvRequireAll) == "1"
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

// SkipOracle skips the test on an Alertmanager older than 0.minor, or on any Alertmanager if minor
// is 0. It never skips on Tocsin.
func SkipOracle(t testing.TB, minor int, what string) {
	t.Helper()
	p := UnderTest(t)
	switch {
	case !p.Oracle:
	case minor == 0:
		t.Skipf("no Alertmanager does this: %s", what)
	case p.Minor < minor:
		t.Skipf("newer than this Alertmanager 0.%d: %s (0.%d)", p.Minor, what, minor)
	}
}
