//go:build system

package acceptance_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/command"
)

// buildNewer builds a simulated next release, and returns its path. In that release,
// command.Version is one higher, and the DropRecord command requires the new version. The changes
// are made with a go build overlay, so the sources stay unchanged.
func buildNewer(t *testing.T) string {
	t.Helper()
	mod, err := exec.CommandContext(t.Context(), "go", "env", "GOMOD").Output()
	if err != nil {
		t.Fatalf("find the module: %v", err)
	}
	root, dir := filepath.Dir(strings.TrimSpace(string(mod))), t.TempDir()
	envelope, err := os.ReadFile(filepath.Join(root, "fsm/command/envelope.go"))
	if err != nil {
		t.Fatal(err)
	}
	version := fmt.Sprintf("const Version = %d\n", command.Version)
	if !strings.Contains(string(envelope), version) {
		t.Fatalf("fsm/command/envelope.go has no %q any more: update this test", version)
	}
	overlay := struct{ Replace map[string]string }{make(map[string]string)}
	for file, text := range map[string]string{
		"envelope.go": strings.Replace(string(envelope), version, fmt.Sprintf("const Version = %d\n", command.Version+1), 1),
		"newer.go":    "package command\n\nfunc (DropRecord) Since() uint32 { return Version }\n",
	} {
		copied := filepath.Join(dir, file)
		if err := os.WriteFile(copied, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		overlay.Replace[filepath.Join(root, "fsm/command", file)] = copied
	}
	b, err := json.Marshal(overlay)
	if err != nil {
		t.Fatal(err)
	}
	list, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "tocsin")
	if err := os.WriteFile(list, b, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	// Use the same flags as make build, to reuse the build cache. Other suites may be running, so
	// the compiler gets a low priority.
	cmd := exec.CommandContext(ctx, "nice", "go", "build", "-trimpath", "-overlay", list, "-o", program,
		"-ldflags", "-X github.com/prometheus/common/version.Version=9.9.9", "./cmd/tocsin")
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the newer program: %v\n%s", err, out)
	}
	return program
}

// TestRollingUpgrade upgrades three nodes one at a time while alerts fire. Each notification must
// be sent once, and the mixed cluster must accept silences. A command that only the newer build
// supports must be rejected until all nodes are upgraded.
func TestRollingUpgrade(t *testing.T) {
	testkit.SkipOracle(t, 0, "upgrading")
	newer := buildNewer(t)
	t.Parallel() // not earlier, because compiling would delay other tests
	// Run the newer binary with the same arguments.
	wrap := []string{"sh", "-c", `shift; exec "$NEWER" "$@"`, "sh"}
	r := &rollingCluster{t: t, hook: testkit.NewSink(t, "hook"), alerts: make(map[string]testkit.APIAlert)}
	for i := range r.hosts {
		r.hosts[i], r.dirs[i] = testkit.Loopback(), t.TempDir()
	}
	for i := range r.hosts {
		r.start(i, testkit.NodeOptions{Flags: r.flags(i, []int{0, 1, 2}[:i])})
	}
	stop := make(chan struct{})
	var posting sync.WaitGroup
	posting.Go(func() { r.postAlerts(stop) })
	t.Cleanup(func() { close(stop); posting.Wait() })
	r.fire("before")
	r.awaitNotification("firing", "before")
	if got := r.nodes[0].Admin.Do(http.MethodPost, adminAPI+"/tokens", `{"name":"ci","role":"viewer"}`, jsonBody); got.Code/100 != 2 {
		t.Fatalf("create a token: %v", got)
	}
	for step, i := range []int{2, 1, 0} {
		r.stop(i)
		r.fire(fmt.Sprintf("while %d is away", i))
		r.awaitNotification("firing", fmt.Sprintf("while %d is away", i))
		others := slices.DeleteFunc([]int{0, 1, 2}, func(j int) bool { return j == i })
		r.start(i, testkit.NodeOptions{Flags: r.flags(i, others), Wrap: wrap, Env: []string{"NEWER=" + newer}})
		if step == 2 {
			break
		}
		r.checkMixedVersions(i)
	}
	for i := range r.nodes {
		ok := testkit.Eventually(20*time.Second, 200*time.Millisecond, func() bool {
			return r.nodes[i].Admin.Do(http.MethodDelete, adminAPI+"/tokens/ci", "", nil).Code/100 == 2 || r.tokenDeleted(i, "ci")
		})
		if !ok {
			t.Errorf("node %d still rejects the newer command: %v", i, r.nodes[i].Admin.Do(http.MethodDelete, adminAPI+"/tokens/ci", "", nil))
		}
	}
	r.resolve("before")
	r.awaitNotification("resolved", "before")
	time.Sleep(3 * time.Second)
	got := r.notifications()
	slices.Sort(got)
	want := []string{"firing before", "firing while 0 is away", "firing while 1 is away", "firing while 2 is away", "resolved before"}
	if !slices.Equal(got, want) {
		t.Errorf("notified %v\nwant %v, each once", got, want)
	}
}

// checkMixedVersions checks a cluster in which node i is upgraded and at least one other node is
// not.
func (r *rollingCluster) checkMixedVersions(i int) {
	r.t.Helper()
	for _, n := range r.nodes {
		id := n.MustSilence(r.t, testkit.NewSilence("alertname", "nobody", time.Hour))
		if got := n.DeleteSilence(id); got.Code != http.StatusOK {
			r.t.Errorf("%s: expire a silence: %v", n.Name, got)
		}
	}
	got := r.nodes[i].Admin.Do(http.MethodDelete, adminAPI+"/tokens/ci", "", nil)
	if got.Code/100 != 4 || !strings.Contains(got.Body, "not supported by all nodes yet") || !strings.Contains(got.Body, "upgrade it") {
		r.t.Errorf("a command that only the newer version supports: %v, want a 4xx that asks for an upgrade", got)
	}
	if r.tokenDeleted(i, "ci") {
		r.t.Error("the rejected command was applied")
	}
}

// tokenDeleted reports whether node i no longer lists the API token.
func (r *rollingCluster) tokenDeleted(i int, token string) bool {
	got := r.nodes[i].Admin.Do(http.MethodGet, adminAPI+"/tokens", "", nil)
	return got.Code == http.StatusOK && !strings.Contains(got.Body, `"`+token+`"`)
}
