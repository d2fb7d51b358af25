//go:build system

package acceptance_test

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

func TestPortInUse(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", testkit.Loopback()+":9094")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	addr := taken.Addr().String()
	for _, flag := range []string{"--web.listen-address", "--cluster.listen-address"} {
		t.Run(flag, func(t *testing.T) {
			n := testkit.Launch(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{}), Flags: []string{flag + "=" + addr}})
			checkExitsWithError(t, n.Process)
			if !testkit.Containing("address already in use", addr[strings.LastIndex(addr, ":"):])(n.Log.Text()) {
				t.Errorf("the output does not say that %s is in use", addr)
			}
		})
	}
}

func TestBadFlags(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		flag, wantText string
		tocsinOnly     bool
	}{
		"unknown flag":            {"--no.such.flag=1", "no.such.flag", false},
		"unknown feature":         {"--enable-feature=nosuch", "nosuch", true},
		"invalid duration":        {"--data.retention=long", "long", false},
		"retention of zero":       {"--data.retention=0s", "retention", true},
		"unknown level":           {"--log.level=loud", "loud", false},
		"unknown format":          {"--log.format=xml", "xml", false},
		"bad address":             {"--web.listen-address=nowhere", "nowhere", false},
		"bad web config":          {"--web.config.file=" + file + ".none", "none", true},
		"data under a file":       {"--storage.path=" + file + "/data", "", false},
		"data in a file":          {"--storage.path=" + file, "", true},
		"advertise without IP":    {"--cluster.advertise-address=nohost:9094", "nohost", false},
		"invalid number of nodes": {"--raft.bootstrap-expect=many", "many", true},
	} {
		t.Run(name, func(t *testing.T) {
			if c.tocsinOnly {
				testkit.SkipOracle(t, 0, "rejecting this flag")
			}
			n := testkit.Launch(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{}), Flags: []string{c.flag}})
			checkExitsWithError(t, n.Process)
			if !testkit.Containing(c.wantText)(n.Log.Text()) {
				t.Errorf("the log does not mention %q", c.wantText)
			}
		})
	}
}

func TestExitsOnSignals(t *testing.T) {
	t.Parallel()
	for name, sig := range map[string]syscall.Signal{"SIGTERM": syscall.SIGTERM, "SIGINT": syscall.SIGINT} {
		t.Run(name, func(t *testing.T) {
			n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{})})
			n.Signal(t, sig)
			if code, ok := n.Wait(5 * time.Second); !ok || code != 0 {
				t.Errorf("after %s: exited = %v, code = %d; want an exit with code 0 within 5 s", name, ok, code)
			}
		})
	}
}

// TestDataDirInUse starts a second server on the same data directory. The second server must exit
// without disturbing the first.
func TestDataDirInUse(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "locking the data directory")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{})})
	id := n.MustSilence(t, testkit.NewSilence("a", "b", time.Hour))
	second := testkit.Launch(t, testkit.NodeOptions{Name: "second", Dir: n.Dir})
	checkExitsWithError(t, second.Process)
	if !testkit.Containing(n.Dir)(second.Log.Text()) || !testkit.Containing("another")(second.Log.Text()) {
		t.Error("the second server does not log that another process uses the data directory")
	}
	if state, err := silenceState(n, id); state != "active" {
		t.Errorf("the first server's silence afterwards is %q (%v), want active", state, err)
	}
	n.MustSilence(t, testkit.NewSilence("a", "c", time.Hour))
}
