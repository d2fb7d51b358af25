package cluster_test

import (
	"os"
	"runtime/debug"
	"testing"
)

// TestMain gives a plain go test the GOGC of make test. These tests have a small heap, so with the default
// they spend much of their time in garbage collection, and slow down the packages that run beside them.
func TestMain(m *testing.M) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	m.Run()
}
