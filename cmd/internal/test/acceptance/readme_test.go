//go:build system

package acceptance_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestReadmeSingleNode runs the README's line as it is written. The default ports need a network of their own.
func TestReadmeSingleNode(t *testing.T) {
	t.Parallel()
	testkit.NeedRoot(t)
	readme, err := os.ReadFile("../../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^    tocsin server --config.file.*`).Find(readme)
	if line == nil {
		t.Fatal("the README does not show how to run one node")
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "alertmanager.yml"), []byte("route: {receiver: mine}\nreceivers: [{name: mine}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	script := `tocsin() { "$0" "$@"; }
		ip link set lo up
		` + string(line) + ` &
		until tocsin status | grep 'Config.*version 1'; do sleep 0.2; done
		tocsin alert add First && tocsin why First`

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	// The node ends with the shell, which is the first process of its PID namespace.
	cmd := exec.CommandContext(ctx, testkit.NeedTool(t, "unshare"), "--net", "--pid", "--kill-child", "sh", "-c", script, testkit.UnderTest(t).Argv[0])
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "receiver mine") {
		t.Errorf("the alert did not reach the configured receiver (%v):\n%s", err, out)
	}
}
