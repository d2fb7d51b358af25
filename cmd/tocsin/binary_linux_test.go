package main_test

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestBinaryNotifiesOnceWithANodeKilled is the only test of the real binary without the build tag
// "system", and runs even with -short. It checks content and order but no timing, so that it passes on
// a busy machine.
func TestBinaryNotifiesOnceWithANodeKilled(t *testing.T) {
	const timeout = 2 * time.Minute
	t.Setenv(testkit.EnvBinary, buildBinary(t))
	hook := testkit.NewSink(t, "hook")
	config := fmt.Sprintf(`
route: {receiver: hook, group_wait: 1s, group_interval: 1s}
receivers: [{name: hook, webhook_configs: [{url: %q}]}]
`, hook.URL)

	first := testkit.StartNode(t, testkit.NodeOptions{Name: "n1", Config: config})
	c := &testkit.Cluster{Nodes: []*testkit.Node{first}}
	for _, name := range []string{"n2", "n3"} {
		c.Nodes = append(c.Nodes, testkit.StartNode(t, testkit.NodeOptions{Name: name, Config: config, Flags: []string{"--cluster.peer=" + first.Peer}}))
	}
	c.AwaitVoters(t, 3, timeout)
	first.Kill()

	// The resolved notification marks the end, so the test need not wait for a duplicate.
	alert, start := testkit.A("alertname", "DiskFull").From(0), time.Now()
	c.Post(t, alert.API(start))
	hook.Await(1, timeout)
	c.AwaitSettled(t, timeout)
	c.Post(t, alert.To(time.Since(start).Seconds()).API(start))
	hook.Await(2, timeout)
	c.AwaitSettled(t, timeout)
	c.Terminate(t)

	var got []string
	for _, a := range hook.Accepted() {
		got = append(got, a.Message.Status)
	}
	if want := []string{"firing", "resolved"}; !slices.Equal(got, want) {
		t.Errorf("notifications = %v, want %v", got, want)
	}
}

// buildBinary builds the server and returns its path.
func buildBinary(t *testing.T) string {
	t.Helper()
	// go test reuses a result until a file or directory that the test has read changes. It does not
	// see the compiler's reads.
	for _, dir := range []string{"cluster", "cmd", "dispatcher", "fsm", "httpapi", "store"} {
		err := filepath.WalkDir(filepath.Join("../..", dir), func(_ string, _ fs.DirEntry, err error) error { return err })
		if err != nil {
			t.Fatal(err)
		}
	}
	binary := filepath.Join(t.TempDir(), "tocsin")
	goCommand(t, "build", "-buildvcs=false", "-ldflags=-s -w", "-o", binary, ".")
	return binary
}
