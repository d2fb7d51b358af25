package testkit

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// startTimeout is how long a node may take for each phase of its start: to listen, to list its
// peers, and to become ready.
const startTimeout = 30 * time.Second

// Node is a server process and an anonymous client for its API.
type Node struct {
	*Process
	*Client
	// Admin is a client for the admin socket, and so has the admin role.
	Admin *Client
	// Dir is the data directory. It also holds the configuration file, config.yml.
	Dir string
	// Peer is the node's address for --cluster.peer, or empty if clustering is disabled.
	Peer string

	opts   NodeOptions
	oracle bool
}

// NodeOptions configures how a node is started.
type NodeOptions struct {
	// Name appears in messages and logs. The default is "node".
	Name string
	// Config is the configuration text. If it is empty, the existing file is kept.
	Config string
	// Dir is the data directory. The default is a new temporary directory.
	Dir string
	// Flags are extra flags of the form --name=value. They override default flags of the same name.
	// A flag without a value, "--name", removes the default flag of that name.
	Flags []string
	// Wrap is a command prefix, such as "ip netns exec NS".
	Wrap []string
	// Env is added to the environment.
	Env []string
	// Prefix is the path at which the API is served, such as /foo.
	Prefix string
	// NoWait skips waiting until the node is ready and has a configuration.
	NoWait bool
	// Program is the path of an Alertmanager to start in place of the server
	// under test.
	Program string
	// Host, if set, is used to reach the node instead of the host in its logged listen address. Set
	// it if that address cannot be dialed.
	Host string
}

// Launch starts a node without waiting until it serves.
func Launch(t testing.TB, o NodeOptions) *Node {
	t.Helper()
	if o.Name == "" {
		o.Name = "node"
	}
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	n := &Node{Admin: NewSocketClient(o.Dir), Dir: o.Dir, opts: o}
	if o.Config != "" {
		n.WriteConfig(t, o.Config)
	}
	prog := UnderTest(t)
	if o.Program != "" {
		var err error
		if prog, err = identify([]string{o.Program}); err != nil {
			t.Fatalf("start %s: %v", o.Name, err)
		}
	}
	n.oracle = prog.Oracle
	argv := slices.Concat(o.Wrap, prog.Argv, nodeFlags(prog, o))
	n.Process = Start(t, Spec{Name: o.Name, Argv: argv, Env: o.Env, Dir: o.Dir})
	return n
}

// StartNode starts a node and waits until its API responds and lists its peers. If the node is
// still running when the test ends, it must exit cleanly on SIGTERM.
func StartNode(t testing.TB, o NodeOptions) *Node {
	t.Helper()
	n := Launch(t, o)
	n.AwaitServing(t)
	if !n.oracle && !o.NoWait && !slices.ContainsFunc(o.Flags, involvesPeers) {
		n.awaitFirstVersion(t)
	}
	t.Cleanup(func() {
		if n.Running() {
			n.Terminate(t, stopTimeout)
		}
	})
	return n
}

// involvesPeers reports whether a flag can keep a node from starting a cluster by itself.
func involvesPeers(flag string) bool {
	name, _, _ := strings.Cut(flag, "=")
	return slices.Contains([]string{"--cluster.peer", "--cluster.join-token-file", "--raft.bootstrap-expect"}, name)
}

// awaitFirstVersion waits until the node's file has become the cluster's configuration. A node is ready
// before that, and a version that a test applied then would take the file's place.
func (n *Node) awaitFirstVersion(t testing.TB) {
	t.Helper()
	hasVersion := Eventually(startTimeout, 20*time.Millisecond, func() bool {
		rev, isOpen := n.Metric("tocsin_config_rev")
		if !isOpen {
			rev, _ = n.Admin.Metric("tocsin_config_rev")
		}
		return rev > 0
	})
	if !hasVersion {
		t.Fatalf("%s did not store its configuration within %v", n.Name, startTimeout)
	}
}

// AwaitServing waits until a launched node serves and is ready.
func (n *Node) AwaitServing(t testing.TB) {
	t.Helper()
	n.AwaitListening(t)
	if n.opts.NoWait {
		return
	}
	configured := Eventually(startTimeout, 20*time.Millisecond, func() bool {
		st, err := n.statusOfAnyAPI()
		return err == nil && st.Config.Original != "" && n.Get("/-/ready").Code == 200
	})
	if !configured {
		t.Fatalf("%s did not load a configuration and become ready within %v", n.Name, startTimeout)
	}
}

// AwaitListening waits until the API of a launched node responds. It reads the node's addresses
// from its log and status.
func (n *Node) AwaitListening(t testing.TB) {
	t.Helper()
	addr, ok := n.Address(startTimeout)
	if !ok {
		t.Fatalf("%s did not log its listen address within %v", n.Name, startTimeout)
	}
	if n.opts.Host != "" {
		addr = n.opts.Host + addr[strings.LastIndex(addr, ":"):]
	}
	n.Client = NewClient("http://" + addr + n.opts.Prefix)
	n.awaitPeers(t)
	if n.oracle {
		time.Sleep(200 * time.Millisecond) // Alertmanager listens before it handles signals
	}
}

// statusOfAnyAPI returns the node's status. It uses the admin socket if the API is closed.
func (n *Node) statusOfAnyAPI() (Status, error) {
	st, err := n.Status()
	if err != nil && n.Get("/api/v2/status").Code == http.StatusUnauthorized {
		return n.Admin.Status()
	}
	return st, err
}

func (n *Node) awaitPeers(t testing.TB) {
	t.Helper()
	var st Status
	ok := Eventually(startTimeout, 50*time.Millisecond, func() bool {
		var err error
		st, err = n.statusOfAnyAPI()
		if err != nil && n.opts.NoWait {
			// A node that cannot complete its join responds with 503 to other machines.
			return n.Get("/api/v2/status").Code == http.StatusServiceUnavailable
		}
		return err == nil && (st.Cluster.Status == "disabled" || len(st.Cluster.Peers) > 0)
	})
	switch {
	case !ok:
		t.Fatalf("status of %s lists no peers within %v (got %+v)", n.Name, startTimeout, st)
	case len(st.Cluster.Peers) == 1:
		n.Peer = st.Cluster.Peers[0].Address
	}
	for _, p := range st.Cluster.Peers {
		if p.Name == st.Cluster.Name {
			n.Peer = p.Address
		}
	}
}

// nodeFlags returns the default flags followed by o.Flags. The defaults are the flags that
// Alertmanager's acceptance tests use. As in those tests, the name and the value are separate
// arguments.
func nodeFlags(p Program, o NodeOptions) []string {
	defaults := [][2]string{
		{"--config.file", filepath.Join(o.Dir, "config.yml")},
		{"--log.level", "debug"},
		{"--web.listen-address", "127.0.0.1:0"},
		{"--storage.path", o.Dir},
		{"--cluster.listen-address", "127.0.0.1:0"},
		{"--cluster.settle-timeout", "0s"},
	}
	var argv []string
	for _, f := range defaults {
		if !slices.ContainsFunc(o.Flags, func(s string) bool { return s == f[0] || strings.HasPrefix(s, f[0]+"=") }) {
			argv = append(argv, f[0], f[1])
		}
	}
	for _, f := range o.Flags {
		switch {
		case !strings.Contains(f, "=") && slices.ContainsFunc(defaults, func(d [2]string) bool { return d[0] == f }):
		case p.OlderThan(27) && f == ClassicMode: // older versions have no other mode
		default:
			argv = append(argv, f)
		}
	}
	return argv
}

// ClassicMode is the flag that disables UTF-8 label names.
const ClassicMode = "--enable-feature=classic-mode"

// AdminAddress returns the value of --address with which a command has the admin role.
func (n *Node) AdminAddress() string { return "unix://" + filepath.Join(n.Dir, adminSocket) }

// WriteConfig replaces the configuration file.
func (n *Node) WriteConfig(t testing.TB, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(n.Dir, "config.yml"), []byte(text), 0o644); err != nil {
		t.Fatalf("write the configuration of %s: %v", n.opts.Name, err)
	}
}

// Reload sends SIGHUP, waits for the reload, and reports whether it succeeded.
func (n *Node) Reload(t testing.TB) (loaded bool) {
	t.Helper()
	const timestampMetric = "alertmanager_config_last_reload_success_timestamp_seconds"
	mark := n.Log.Mark()
	before, _ := n.Metric(timestampMetric)
	n.Signal(t, syscall.SIGHUP)
	done := Eventually(10*time.Second, 20*time.Millisecond, func() bool {
		succeeded, ok := n.Metric("alertmanager_config_last_reload_successful")
		if ok && succeeded == 0 {
			return true
		}
		after, _ := n.Metric(timestampMetric)
		_, logged := n.Log.WaitAfter(mark, 0, Containing("Completed loading of configuration file"))
		loaded = after != before || logged
		return loaded
	})
	if !done {
		t.Errorf("%s did not attempt a reload within 10 s of SIGHUP", n.Name)
	}
	return loaded
}

// HTTPReload requests a reload through the API.
func (n *Node) HTTPReload() Response { return n.Do(http.MethodPost, "/-/reload", "", nil) }

// Restart starts a stopped node with the same data directory and flags, followed by extraFlags.
func (n *Node) Restart(t testing.TB, extraFlags ...string) {
	t.Helper()
	n.Relaunch(t, extraFlags...)
	n.AwaitServing(t)
}

// Relaunch is like Restart, but does not wait until the node serves.
func (n *Node) Relaunch(t testing.TB, extraFlags ...string) {
	t.Helper()
	if n.Running() {
		t.Fatalf("restart %s: still running", n.Name)
	}
	o := n.opts
	o.Config = ""
	o.Flags = slices.Concat(o.Flags, extraFlags)
	o.Name = fmt.Sprintf("%s+", o.Name)
	relaunched := Launch(t, o)
	n.Process, n.opts = relaunched.Process, relaunched.opts
}
