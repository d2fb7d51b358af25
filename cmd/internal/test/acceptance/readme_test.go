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

// TestReadmeTryIt follows the README's first section in order. Each terminal is a file with the commands
// that have changed its environment. The default ports need a network of their own.
func TestReadmeTryIt(t *testing.T) {
	t.Parallel()
	testkit.NeedRoot(t)
	readme, err := os.ReadFile("../../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	const prose = `(?s:.*?)`
	steps := regexp.MustCompile(`    (export .*)\n    make run\n` + prose + `    (export .*)\n    (tocsin .*)` + prose +
		"`([^`]*)` in the second terminal" + prose + `    (tocsin server .*)`).FindStringSubmatch(string(readme))
	if steps == nil {
		t.Fatal("the README lacks the steps that this test follows")
	}
	script := `ip link set lo up
		mkdir bin && ln -s "$0" bin/tocsin
		echo '{route: {receiver: mine}, receivers: [{name: mine}]}' > alertmanager.yml
		await() { until grep -q "$1" screen; do sleep 0.2; done; }

		echo "$1" > first
		mkfifo keys
		script -qfec 'bin/tocsin dev' /dev/null < keys > screen &
		exec 3> keys
		await 'q quit'
		printf 2i >&3
		await 'Killed node2'
		grep -ao 'export [[:print:]]*' screen | head -n 2 > second
		echo "$2" >> second
		(. ./second; eval "$3")
		printf q >&3
		wait $!
		echo "$4" >> second

		(. ./second; eval "$5") &
		until (. ./first; tocsin status | grep 'Config.*version 1'); do sleep 0.2; done
		(. ./second; tocsin status; tocsin alert add First; tocsin why First)`

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	// The node ends with the shell, which is the first process of its PID namespace.
	args := append([]string{"--net", "--pid", "--kill-child", "sh", "-ec", script, testkit.UnderTest(t).Argv[0]}, steps[1:]...)
	cmd := exec.CommandContext(ctx, testkit.NeedTool(t, "unshare"), args...)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "receiver mine") {
		screen, _ := os.ReadFile(filepath.Join(cmd.Dir, "screen"))
		t.Errorf("the alert did not reach the configured receiver (%v):\n%s\nThe demo printed:\n%s", err, out, screen)
	}
}
