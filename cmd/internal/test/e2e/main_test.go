//go:build system

package e2e_test

import (
	"os"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

func TestMain(m *testing.M) {
	os.Exit(testkit.RunIsolated(func() int { return testkit.Main(m) }))
}
