package e2e_test

import (
	"os"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

func TestMain(m *testing.M) {
	os.Exit(testkit.Apart(func() int { return testkit.Main(m) }))
}
