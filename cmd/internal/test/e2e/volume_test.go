//go:build system

package e2e_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

func mountVolume(t *testing.T, options ...string) *fault.Volume {
	t.Helper()
	testkit.NeedRoot(t)
	testkit.NeedTool(t, "bindfs")
	v, err := fault.MountVolume(filepath.Join(t.TempDir(), "volume"), options...)
	noError(t, err)
	t.Cleanup(func() { noError(t, v.Close()) })
	return v
}

// TestHungVolume hangs a node's volume, and drops its cached pages. A read of the state must fail
// without stopping the process, and the node must keep notifying (I15).
func TestHungVolume(t *testing.T) {
	t.Parallel()
	const history = "/api/tocsin/v1/deliveries"
	v, s := mountVolume(t), &fixture{t: t, hook: testkit.NewSink(t, "hook"), t0: time.Now()}
	n := testkit.StartNode(t, testkit.NodeOptions{Config: trioConfig(s.hook.URL), Dir: v.Dir})
	noError(t, v.Hang())
	t.Cleanup(func() { noError(t, v.Resume()) }) // a process cannot exit while it is blocked
	s.post("cached", n)
	s.awaitNotified("cached", 30*time.Second, 1, 1)

	noError(t, v.DropPages(n.PID()))
	s.post("dropped", n)
	if r := n.Get(history); r.Code != http.StatusServiceUnavailable || !strings.Contains(r.Body, "the disk does not respond") {
		t.Fatalf("GET %s = %v, want 503 and an error that names the disk", history, r)
	}
	for _, path := range []string{"/-/healthy", "/-/ready", "/metrics"} {
		if r := n.Get(path); r.Code != http.StatusOK {
			t.Errorf("GET %s = %v, want 200", path, r)
		}
	}
	s.awaitNotified("dropped", 30*time.Second, 1, 1)
	noError(t, v.Resume())
	s.await(10*time.Second, "the history is readable again", func() bool { return n.Get(history).Code == http.StatusOK })
}

// Azure Files shows fixed owners and modes, and refuses to change them.
func TestVolumeWithFixedOwnersAndModes(t *testing.T) {
	t.Parallel()
	v := mountVolume(t, "--perms=0777", "--chmod-deny", "--chown-deny", "--chgrp-deny")
	socket := filepath.Join(t.TempDir(), "admin.sock")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: trioConfig(testkit.NewSink(t, "hook").URL), Dir: v.Dir})
	if out, err := runTocsin(t, "token", "list", "--address", n.Base); err == nil || !strings.Contains(out, "no admin socket") {
		t.Errorf("token list without a socket printed %q (error: %v), want a hint that there is none", out, err)
	}
	id, _ := n.PutSilence(testkit.NewSilence("alertname", "kept", time.Hour))
	n.Terminate(t, 30*time.Second)
	n.Restart(t, "--web.admin-socket="+socket)
	if _, err := n.Silence(id); err != nil {
		t.Errorf("the silence after a restart: %v", err)
	}

	dir := filepath.Join(v.Dir, "export")
	export := func() {
		if out, err := runTocsin(t, "config", "export", dir, "--address", "unix://"+socket); err != nil {
			t.Fatalf("config export: %v\n%s", err, out)
		}
	}
	export()
	file := filepath.Join(dir, "config.yml")
	noError(t, os.WriteFile(file, []byte("edited"), 0o600))
	export()
	if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), "receivers") {
		t.Errorf("the second export left %q (error: %v), want the configuration", text, err)
	}
}

func TestVolumeWithoutMmap(t *testing.T) {
	t.Parallel()
	n := testkit.Launch(t, testkit.NodeOptions{Config: trioConfig(testkit.NewSink(t, "hook").URL), Dir: mountVolume(t, "-o", "direct_io").Dir})
	if code, _ := n.Wait(30 * time.Second); code != 1 || !strings.Contains(n.Log.Tail(5), "cannot map files into memory") {
		t.Errorf("exit code %d, want 1 and a message about mmap", code)
	}
}
