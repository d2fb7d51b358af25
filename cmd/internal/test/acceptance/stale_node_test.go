//go:build system

package acceptance_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestCommandsOnStaleNode restarts a node that missed a configuration change and a silence, while
// its peers are suspended. Commands must fail rather than use the stale state (I14).
func TestCommandsOnStaleNode(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "a replicated configuration")
	text := config(testkit.NewSink(t, "hook"), routing{wait: "100ms"})
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: text})
	peers, staleNode := c.Nodes[:2], c.Nodes[2]
	run := func(n *testkit.Node, args ...string) (string, error) {
		return runTocsin(t, append(args, "--address", n.AdminAddress())...)
	}
	good, bad := filepath.Join(t.TempDir(), "good.yml"), filepath.Join(t.TempDir(), "bad.yml")
	for file, content := range map[string]string{good: text, bad: text + "time_intervals: [{name: bad}]\n"} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := run(staleNode, "config", "apply", good); err != nil || !strings.Contains(out, "nothing to change") {
		t.Fatalf("apply the active version: %v\n%s", err, out)
	}
	staleNode.Terminate(t, 30*time.Second)
	if out, err := run(peers[0], "config", "apply", bad); err != nil {
		t.Fatalf("apply: %v\n%s", err, out)
	}
	id := peers[0].MustSilence(t, testkit.NewSilence("alertname", "loud", time.Hour))
	for _, n := range peers {
		n.Signal(t, syscall.SIGSTOP)
	}
	staleNode.Relaunch(t)
	staleNode.AwaitListening(t)

	commands := [][]string{{"config", "apply", good}, {"silence", "expire", id[:8]}}
	for _, args := range commands {
		if out, err := run(staleNode, args...); err == nil || !strings.Contains(out, "no quorum") {
			t.Errorf("%v without a quorum: %v, want a no-quorum error\n%s", args, err, out)
		}
	}
	for _, n := range peers {
		n.Signal(t, syscall.SIGCONT)
	}
	if !testkit.Eventually(30*time.Second, 50*time.Millisecond, func() bool { return staleNode.Do(http.MethodGet, "/-/quorum", "", nil).Code == http.StatusOK }) {
		t.Fatal("no quorum 30 s after the peers resumed")
	}
	for _, args := range commands {
		if out, err := run(staleNode, args...); err != nil || strings.Contains(out, "nothing to change") {
			t.Errorf("%v with a quorum: %v, want the change to be applied\n%s", args, err, out)
		}
	}
}
