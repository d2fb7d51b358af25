package testkit

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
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
		Skip(t, reason)
	}
}

// envSkips is the environment variable that names the file in which Skip lists tests.
// testdata/list-skips.sh sets it to a new name on every run. go test therefore takes no result from
// its cache for a package that has read the variable, which is one that has skipped a test.
const envSkips = "TOCSIN_TEST_SKIPS"

// Skip skips a test that cannot run on this machine, and adds it to the list that make test prints.
// Prefer Need, which does not let CI skip the test.
func Skip(t testing.TB, reason string) {
	t.Helper()
	if path := os.Getenv(envSkips); path != "" {
		dir, _ := os.Getwd() // a test runs in the directory of its package
		test, _, _ := strings.Cut(t.Name(), "/")
		f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err == nil {
			defer f.Close()
			_, err = fmt.Fprintf(f, "%s\t%s.%s\n", strings.Join(strings.Fields(reason), " "), filepath.Base(dir), test)
		}
		if err != nil {
			t.Errorf("list the test as skipped: %v", err)
		}
	}
	t.Skipf("cannot run here: %s", reason)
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

// NeedRoot requires the test to run as root, and to be able to create namespaces. See Need.
func NeedRoot(t testing.TB) {
	t.Helper()
	Need(t, os.Geteuid() == 0, "not running as root")
	Need(t, canIsolate(), "cannot create namespaces: this needs unshare, ip and the capability SYS_ADMIN")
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
