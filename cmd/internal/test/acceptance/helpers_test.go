//go:build system

package acceptance_test

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// runTocsin runs a command of the binary under test and returns its combined output.
func runTocsin(t *testing.T, args ...string) (out string, err error) {
	t.Helper()
	argv := testkit.UnderTest(t).Tool(args...)
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "TOCSIN_ADDRESS=", "TOCSIN_TOKEN_FILE=")
	b, err := cmd.CombinedOutput()
	return string(b), err
}

func mustRunTocsin(t *testing.T, args ...string) string {
	t.Helper()
	out, err := runTocsin(t, args...)
	if err != nil {
		t.Fatalf("%q: %v: %s", args, err, out)
	}
	return out
}

// tocsinAt runs a command against n and returns its standard output. The command must succeed.
func tocsinAt(t *testing.T, n *testkit.Node, args ...string) string {
	t.Helper()
	line := testkit.UnderTest(t).Tool(append(args, "--address", n.AdminAddress())...)
	cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("tocsin %q: %v: %s", args, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// putFile writes a file and returns its path.
func putFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// checkCommand runs a command against n and returns its output. The command must succeed if
// wantSuccess is true and fail otherwise, and its output must contain each string in want.
func checkCommand(t *testing.T, n *testkit.Node, wantSuccess bool, command string, want ...string) string {
	t.Helper()
	out, err := runTocsin(t, append(strings.Fields(command), "--address", n.AdminAddress())...)
	if (err == nil) != wantSuccess || !testkit.Containing(want...)(out) {
		t.Fatalf("%s at %s: %v, want %q in:\n%s", command, n.Name, err, want, out)
	}
	return out
}

// awaitRev waits until all running nodes have loaded configuration version rev.
func awaitRev(t *testing.T, c *testkit.Cluster, rev float64) {
	t.Helper()
	for _, n := range c.Running() {
		var gotRev float64
		if !testkit.Eventually(30*time.Second, 20*time.Millisecond, func() bool { gotRev, _ = n.Metric("tocsin_config_rev"); return gotRev == rev }) {
			t.Fatalf("%s runs version %v, want %v", n.Name, gotRev, rev)
		}
	}
}

// killLeader kills the leader, and returns the next leader once it has loaded the latest
// configuration.
func killLeader(t *testing.T, c *testkit.Cluster) *testkit.Node {
	t.Helper()
	old := leaderOf(t, c)
	var active struct{ Rev float64 }
	if err := old.DoJSON(t.Context(), http.MethodGet, "/api/tocsin/v1/config", nil, &active); err != nil {
		t.Fatal(err)
	}
	old.Kill()
	awaitRev(t, c, active.Rev)
	return leaderOf(t, c)
}

func leaderOf(t *testing.T, c *testkit.Cluster) *testkit.Node {
	t.Helper()
	leads := func(n *testkit.Node) bool {
		var status struct{ Node struct{ State string } }
		return n.DoJSON(t.Context(), http.MethodGet, "/api/tocsin/v1/status", nil, &status) == nil && status.Node.State == "leader"
	}
	var i int
	if !testkit.Eventually(time.Minute, 20*time.Millisecond, func() bool { i = slices.IndexFunc(c.Nodes, leads); return i >= 0 }) {
		t.Fatal("no node is the leader")
	}
	return c.Nodes[i]
}

// silenceState returns the state of a silence, or "" if it does not exist.
func silenceState(n *testkit.Node, id string) (string, error) {
	s, err := n.Silence(id)
	if err != nil || s.Status == nil {
		return "", err
	}
	return s.Status.State, nil
}

// checkNow checks a condition that must hold as soon as the previous request has returned.
// Alertmanager is allowed a second.
func checkNow(t *testing.T, what string, check func() (bool, string)) {
	t.Helper()
	var got string
	limit := time.Duration(0)
	if testkit.UnderTest(t).Oracle {
		limit = time.Second
	}
	if !testkit.Eventually(limit, 20*time.Millisecond, func() (ok bool) { ok, got = check(); return ok }) {
		t.Errorf("%s: %s", what, got)
	}
}

// checkExitsWithError checks that p soon exits with code 1, without a panic.
func checkExitsWithError(t *testing.T, p *testkit.Process) {
	t.Helper()
	code, ok := p.Wait(10 * time.Second)
	switch {
	case !ok:
		t.Errorf("%s still runs after 10 s, want it to exit with code 1", p.Name)
	case code != 1:
		t.Errorf("%s exited with code %d, want 1", p.Name, code)
	}
	if text := p.Log.Text(); strings.Contains(text, "panic:") || strings.Contains(text, "goroutine 1 [") {
		t.Errorf("%s crashed: %s", p.Name, text)
	}
}

const adminAPI = "/api/tocsin/v1"

var jsonBody = http.Header{"Content-Type": {"application/json"}}
