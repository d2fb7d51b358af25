//go:build linux

package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// System is the software under test.
type System struct {
	// Name is "tocsin" or "alertmanager".
	Name string
	// Argv is the command line before the flags.
	Argv []string
}

// The systems.
const (
	Tocsin       = "tocsin"
	Alertmanager = "alertmanager"
)

// Node is a host with a server process on it.
type Node struct {
	Host *Host
	// Dir holds the node's configuration and data.
	Dir string

	sys     System
	flags   []string
	log     *os.File
	admin   *testkit.Client  // connects from the node's own host, so partitions do not affect it
	process *testkit.Process // the latest process, or nil before the first start
}

// newNode prepares a node. allHosts holds the hosts of all nodes.
func newNode(h *Host, sys System, dir string, allHosts []*Host, logs string) (*Node, error) {
	n := &Node{Host: h, Dir: dir, sys: sys}
	if err := os.MkdirAll(filepath.Join(dir, "data"), 0o700); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(filepath.Join(logs, h.Name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	n.log = log
	n.flags = []string{
		"--config.file=" + n.Config(),
		"--storage.path=" + n.Data(),
		fmt.Sprintf("--web.listen-address=%s:%d", h.Addr(), webPort),
		"--web.external-url=http://" + h.Name + ".test/",
		fmt.Sprintf("--cluster.listen-address=%s:%d", h.Addr(), nodePort),
		"--log.level=debug",
	}
	for _, o := range allHosts {
		if o != h {
			n.flags = append(n.flags, fmt.Sprintf("--cluster.peer=%s:%d", o.Addr(), nodePort))
		}
	}
	n.admin = testkit.NewClientWithDialer(n.URL(), h.Dial)
	if sys.Name == Tocsin {
		n.admin = testkit.NewSocketClient(n.Data()) // cluster changes need the admin role
		n.flags = append(n.flags, "--cluster.peer-name="+h.Name, fmt.Sprintf("--raft.bootstrap-expect=%d", len(allHosts)))
	}
	return n, nil
}

// Config returns the path of the configuration file.
func (n *Node) Config() string { return filepath.Join(n.Dir, "config.yml") }

// Data returns the data directory.
func (n *Node) Data() string { return filepath.Join(n.Dir, "data") }

// URL returns the base URL of the API.
func (n *Node) URL() string { return fmt.Sprintf("http://%s:%d", n.Host.Addr(), webPort) }

// Start starts the server process.
func (n *Node) Start() error {
	if n.Running() {
		return fmt.Errorf("start %s: already running", n.Host.Name)
	}
	p, err := testkit.Run(testkit.Spec{Name: n.Host.Name, Argv: n.Host.command(slices.Concat(n.sys.Argv, n.flags)...), Output: n.log})
	if err != nil {
		return err
	}
	n.process = p
	return nil
}

// Running reports whether the server process is running.
func (n *Node) Running() bool { return n.process != nil && n.process.Running() }

// PID returns the ID of the server process.
func (n *Node) PID() int { return n.process.PID() }

// Signal sends a signal to the server process.
func (n *Node) Signal(sig syscall.Signal) error { return n.process.Send(sig) }

// Kill kills the server process and waits for it to exit.
func (n *Node) Kill() error {
	if !n.Running() {
		return nil
	}
	if err := n.Signal(syscall.SIGKILL); err != nil {
		return err
	}
	return n.await(10 * time.Second)
}

// Terminate sends SIGTERM and waits for the process to exit. It fails if that takes longer than the
// timeout.
func (n *Node) Terminate(timeout time.Duration) error {
	if err := n.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return n.await(timeout)
}

func (n *Node) await(timeout time.Duration) error {
	if _, ended := n.process.Wait(timeout); !ended {
		return fmt.Errorf("%s is still running after %v", n.Host.Name, timeout)
	}
	return nil
}

// requestTimeout limits requests to a node, which may hang.
const requestTimeout = 5 * time.Second

// Do sends a JSON request to the node. The request originates on the node's own host, so partitions
// do not affect it. See testkit.Client.DoJSON.
func (n *Node) Do(ctx context.Context, method, path string, reqBody, respBody any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := n.admin.DoJSON(ctx, method, path, reqBody, respBody); err != nil {
		return fmt.Errorf("request to %s: %w", n.Host.Name, err)
	}
	return nil
}

// close kills the process and closes its log.
func (n *Node) close() {
	if n.Running() {
		_ = n.Signal(syscall.SIGCONT) // it may be frozen
		_ = n.Kill()
	}
	n.admin.Close()
	_ = n.log.Close()
}

// ensureRunning starts the server process unless it is running.
func (n *Node) ensureRunning() error {
	if n.Running() {
		return nil
	}
	return n.Start()
}
