//go:build system

package acceptance_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// startOnSmallDisk starts a node whose data directory is a 16 MiB tmpfs in a private mount
// namespace. It also returns the path by which the test can reach that directory.
func startOnSmallDisk(t *testing.T, cfg string) (*testkit.Node, string) {
	t.Helper()
	testkit.NeedRoot(t)
	unshare := testkit.NeedTool(t, "unshare")
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	n := testkit.StartNode(t, testkit.NodeOptions{
		Dir: dir, Config: cfg, Flags: []string{"--storage.path=" + data},
		Wrap: []string{unshare, "--mount", "sh", "-ec", `mkdir "$0"; mount -t tmpfs -o size=16m,mode=700 tmpfs "$0"; exec "$@"`, data},
	})
	disk := filepath.Join(fmt.Sprintf("/proc/%d/root", n.PID()), data)
	n.Admin = testkit.NewSocketClient(disk)
	return n, disk
}

// fillDisk writes a file in dir until the disk is full, and returns its path.
func fillDisk(t *testing.T, dir string) string {
	t.Helper()
	path := filepath.Join(dir, "filler")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const limit = 64 << 20 // keeps a broken test from filling the host's disk
	total := 0
	for size := 1 << 20; size >= 512; {
		k, err := f.Write(make([]byte, size))
		total += k
		switch {
		case errors.Is(err, syscall.ENOSPC):
			size /= 2
		case err != nil:
			t.Fatal(err)
		case total > limit:
			_ = os.Remove(path)
			t.Fatalf("wrote %d bytes to what should be a small disk", total)
		}
	}
	return path
}

// TestFullDisk fills the disk of a running node. The node must keep notifying, report that it is
// degraded, reject replicated writes, and recover once there is space again.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "reporting a full disk")
	hook := testkit.NewSink(t, "hook")
	n, disk := startOnSmallDisk(t, config(hook, routing{wait: "100ms"}))
	silenceID := n.MustSilence(t, testkit.NewSilence("alertname", "muted", time.Hour))
	notify := func(name string, limit time.Duration) {
		t.Helper()
		notified := len(hook.Accepted())
		if r := n.PostAlerts(testkit.A("alertname", name).API(time.Now())); r.Code != 200 {
			t.Errorf("POST alert %q: %v", name, r)
		}
		if !hook.Await(notified+1, limit) {
			t.Errorf("no notification of %q within %v", name, limit)
		} else if got := hook.Accepted()[notified].Message.GroupLabels["alertname"]; got != name {
			t.Errorf("the receiver was notified of %q, want %q", got, name)
		}
	}
	notify("before", 3*time.Second)
	awaitSettled(t, n, hook, 1) // otherwise the outcome of the send is unknown, and it is sent again
	filler := fillDisk(t, disk)

	var last testkit.Response
	full := testkit.Eventually(20*time.Second, 5*time.Millisecond, func() bool {
		committed := false
		committed, last = n.PutReplicatedSilence(testkit.NewSilence("a", "b", time.Hour))
		return !committed
	})
	if !full || last.Code != 200 && last.Code != 503 {
		t.Errorf("a write while the disk is full: %v, want 503 or an offline silence", last)
	}
	const gracePeriod = 3 * time.Second
	isDegraded := func() bool {
		v, _ := n.Metric("tocsin_degraded")
		return v == 1
	}
	if !testkit.Eventually(gracePeriod+time.Second, 5*time.Millisecond, isDegraded) {
		t.Error("the metric tocsin_degraded is not 1 after the grace period")
	}
	if _, logged := n.Log.Wait(time.Second, testkit.Containing("disk")); !logged {
		t.Error("the log does not mention the disk")
	}
	notify("while full", 15*time.Second)
	notify("still full", 15*time.Second)
	if state, err := silenceState(n, silenceID); state != "active" {
		t.Errorf("the silence created before the disk filled up is %q (%v), want it readable and active", state, err)
	}

	if _, retried := n.Log.Wait(20*time.Second, testkit.Containing("Disk is still unusable")); !retried || !isDegraded() {
		t.Error("the node did not stay degraded while the disk was full")
	}

	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	healed := testkit.Eventually(60*time.Second, 200*time.Millisecond, func() bool {
		committed, _ := n.PutReplicatedSilence(testkit.NewSilence("a", "c", time.Hour))
		return committed
	})
	if !healed || !n.Running() {
		t.Fatalf("writes are still rejected 60 s after space was freed (running: %v)", n.Running())
	}
	notify("after", 5*time.Second)
	if v, ok := n.Metric("tocsin_degraded"); !ok || v != 0 {
		t.Errorf("the metric tocsin_degraded is %v (%v) afterwards, want 0", v, ok)
	}
	notified := map[string]int{}
	for _, a := range hook.Accepted() {
		notified[a.Message.GroupLabels["alertname"]]++
	}
	for _, name := range []string{"before", "while full", "still full", "after"} {
		if notified[name] != 1 {
			t.Errorf("%q was notified %d times, want once", name, notified[name])
		}
	}
}
