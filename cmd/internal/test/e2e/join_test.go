//go:build system

package e2e_test

import (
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
)

// namedHost is a machine with a host name and a working directory.
type namedHost struct {
	t         *testing.T
	name, dir string
	wrap      []string
	node      *testkit.Node
}

// command returns the argv that runs a command line, which starts with "tocsin", on the host.
func (h *namedHost) command(line string) []string {
	return slices.Concat(h.wrap, testkit.UnderTest(h.t).Tool(strings.Fields(line)[1:]...))
}

func (h *namedHost) startServer() {
	h.t.Helper()
	h.node.Process = testkit.Start(h.t, testkit.Spec{Name: h.name, Argv: h.command("tocsin server"), Dir: h.dir})
	if !testkit.Eventually(30*time.Second, 50*time.Millisecond, func() bool { return h.node.Get("/-/healthy").Code == http.StatusOK }) {
		h.t.Fatalf("%s does not serve", h.name)
	}
}

// run runs a command line and returns its output. The command must succeed if wantSuccess is true
// and fail otherwise, and its output must contain each string in want.
func (h *namedHost) run(line string, wantSuccess bool, want ...string) string {
	h.t.Helper()
	argv := h.command(line)
	cmd := exec.CommandContext(h.t.Context(), argv[0], argv[1:]...)
	cmd.Dir = h.dir
	b, err := cmd.CombinedOutput()
	out := string(b)
	h.t.Logf("%s$ %s\n%s", h.name, line, out)
	if (err == nil) != wantSuccess || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(out, w) }) {
		h.t.Fatalf("%s: %v, want output with %q", line, err, want)
	}
	return out
}

// TestRaftJoin runs the README's sequence: three servers with no flags, joined by host name (I25).
func TestRaftJoin(t *testing.T) {
	t.Parallel()
	s := newEmptyFixture(t, "j", "10.81.0")
	hostsFile := filepath.Join(t.TempDir(), "hosts")
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(hostsFile, fmt.Sprintf("127.0.0.1 localhost\n%s node1\n%s node2\n%s node3\n", s.lan.Addr(11), s.lan.Addr(12), s.lan.Addr(13)))
	var hosts []*namedHost
	for i := 1; i <= 3; i++ {
		h := &namedHost{t: t, name: fmt.Sprint("node", i), dir: t.TempDir()}
		h.wrap = append(s.lan.AddHost(h.name, 10+i), "unshare", "--uts", "sh", "-ec",
			fmt.Sprintf(`mount --bind %s /etc/hosts; hostname %s; exec "$@"`, hostsFile, h.name), "sh")
		h.node = &testkit.Node{Client: testkit.NewClient("http://" + s.lan.Addr(10+i) + ":9093")}
		write(filepath.Join(h.dir, "alertmanager.yml"), fmt.Sprintf(`route: {receiver: hook, group_by: [alertname], group_wait: 1s, group_interval: 2s}
receivers: [{name: hook, webhook_configs: [{url: %s}]}]
`, s.hook.URL))
		h.startServer()
		hosts, s.cluster.Nodes = append(hosts, h), append(s.cluster.Nodes, h.node)
	}
	node1, node2, node3 := hosts[0], hosts[1], hosts[2]
	node2.node.MustSilence(t, testkit.NewSilence("alertname", "Muted", time.Hour))
	s.post("Muted", node2.node)
	s.post("Before", node2.node)
	s.awaitNotified("Before", 30*time.Second, 1, 1)
	node2.run("tocsin raft join node2", false, "own address")

	// The API must accept alerts throughout the join. Each request uses a new connection, so that
	// no request races with the server closing an idle connection.
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
				node2.node.Client.Close()
				s.post("During", node2.node)
			}
		}
	}()
	endPosts := sync.OnceFunc(func() { close(stop); <-stopped })
	defer endPosts()
	node2.run("tocsin raft join node1", true, "is a member of cluster", "1 silence,", "data/before-join-")
	endPosts()
	node3.run("tocsin raft join node1", true, "is a member of cluster", "0 silences,")
	s.awaitCluster(30*time.Second, 3)
	node3.run("tocsin raft list-peers", true, "node1", "node2", "node3")
	node1.run("tocsin status", true)

	var repeatedJoin struct {
		Message string
		Import  struct{ Silences int }
	}
	if err := json.Unmarshal([]byte(node2.run("tocsin raft join node1 -o json", true, "nothing to do")), &repeatedJoin); err != nil || repeatedJoin.Import.Silences != 1 {
		t.Errorf("repeated join: %+v, %v; want a report of one imported silence", repeatedJoin, err)
	}
	if v, ok := node2.node.Metric("alertmanager_silences"); !ok || v != 1 {
		t.Errorf("alertmanager_silences of node2 is %v (%v), want 1", v, ok)
	}
	s.awaitNotified("During", 30*time.Second, 1, 1)

	for _, h := range hosts {
		h.node.Terminate(t, 15*time.Second)
	}
	for _, h := range slices.Backward(hosts) {
		h.startServer()
	}
	s.awaitCluster(30*time.Second, 3)
	s.postAndAwait("After", 30*time.Second)
	for name, want := range map[string]int{"Muted": 0, "Before": 1, "During": 1} {
		s.awaitNotified(name, 0, want, want)
	}
}
