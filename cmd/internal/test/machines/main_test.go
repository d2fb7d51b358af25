//go:build system

package machines_test

import (
	"fmt"
	"os"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

const (
	// envPackages names the directory of the packages to install.
	envPackages = "TOCSIN_MACHINES_PACKAGES"
	// envImage names the root file system that the machines boot.
	envImage     = "TOCSIN_MACHINE_IMAGE"
	defaultImage = "/var/cache/tocsin-test/machine"
)

// The tests install oldVersion and upgrade to newVersion. .ci/test-packages.sh builds both.
const (
	oldVersion = "0.9.0"
	newVersion = "0.9.1"
)

func TestMain(m *testing.M) {
	os.Exit(testkit.Namespaces{Prepare: prepare, PIDNamespace: true}.Run(m.Run))
}

// prepare builds the packages, unless they already exist or the tests cannot run on this host.
func prepare() (func(), error) {
	if _, err := os.Stat(image()); err != nil || os.Geteuid() != 0 || os.Getenv(envPackages) != "" {
		return func() {}, nil
	}
	dir, err := os.MkdirTemp("", "tocsin-packages-")
	if err != nil {
		return nil, err
	}
	cleanup := func() { _ = os.RemoveAll(dir) }
	if err := testkit.RunBuildScript("test-packages.sh", dir); err != nil {
		cleanup()
		return nil, fmt.Errorf("make the packages: %w", err)
	}
	return cleanup, os.Setenv(envPackages, dir)
}

func image() string {
	if dir := os.Getenv(envImage); dir != "" {
		return dir
	}
	return defaultImage
}

// needMachines fails the test if this host cannot boot the machines.
func needMachines(t *testing.T) {
	t.Helper()
	testkit.NeedRoot(t)
	for _, tool := range []string{"systemd-nspawn", "nsenter", "ip"} {
		testkit.NeedTool(t, tool)
	}
	if _, err := os.Stat(image()); err != nil {
		t.Fatalf("there is no machine image; run make test-deps: %v", err)
	}
}
