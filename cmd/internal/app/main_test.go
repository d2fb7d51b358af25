package app_test

import (
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
)

// TestMain gives a plain go test the settings of make test, with which tests in virtual time are
// fastest. Set GOMAXPROCS to look for races that need several threads.
func TestMain(m *testing.M) {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	if dir, err := exec.Command("../../../.ci/tmpdir.sh").Output(); err == nil && os.Getenv("TMPDIR") == "" {
		_ = os.Setenv("TMPDIR", strings.TrimSpace(string(dir))) // a disk only makes the tests slower
	}
	m.Run()
}
