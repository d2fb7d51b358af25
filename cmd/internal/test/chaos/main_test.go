//go:build system

package chaos_test

import (
	"os"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.RunIsolated(m.Run)) }
