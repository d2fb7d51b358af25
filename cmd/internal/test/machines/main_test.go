//go:build system

package machines_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

const (
	// envPackages names the directory of the packages to install.
	envPackages = "TOCSIN_MACHINES_PACKAGES"
	// envImage names the root file system that the machines boot.
	envImage     = "TOCSIN_MACHINE_IMAGE"
	defaultImage = "/var/cache/tocsin-test/machine"
)

// The tests install oldVersion and upgrade to newVersion.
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
	if err := buildPackages(dir); err != nil {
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

// buildPackages builds the binaries and packages of both versions in dir.
func buildPackages(dir string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	for _, version := range []string{oldVersion, newVersion} {
		flags := "-s -w -X github.com/prometheus/common/version.Version=" + version
		binary := filepath.Join(dir, "tocsin-"+version)
		for _, args := range [][]string{
			{"build", "-trimpath", "-ldflags", flags, "-o", binary, "tocsin/cmd/tocsin"},
			{"run", "-ldflags", flags, "tocsin/cmd/pack", "packages", "-version", version, "-out", dir, binary},
		} {
			cmd := exec.CommandContext(ctx, "go", args...)
			cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, out)
			}
		}
	}
	return nil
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
