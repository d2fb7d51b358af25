//go:build system

package acceptance_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// newerBinary returns the path of a simulated next release, which supports a new command. It builds
// that release unless make test-system has done so.
func newerBinary(t *testing.T) string {
	t.Helper()
	if program := os.Getenv("TOCSIN_NEWER_BINARY"); program != "" {
		return program
	}
	program := filepath.Join(t.TempDir(), "tocsin")
	if err := testkit.RunBuildScript("test-newer.sh", program); err != nil {
		t.Fatal(err)
	}
	return program
}

// TestRollingUpgrade upgrades three nodes one at a time while alerts fire. Each notification must
// be sent once, and the mixed cluster must accept silences. A command that only the newer build
// supports must be rejected until all nodes are upgraded.
func TestRollingUpgrade(t *testing.T) {
	testkit.SkipOracle(t, 0, "upgrading")
	newer := newerBinary(t)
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
