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
	// Argv is what stands before the flags.
	Argv []string
}

// The systems.
const (
	Tocsin       = "tocsin"
	Alertmanager = "alertmanager"
)

// Node is a host with a server process on it.
type Node struct {
	*Host
	// Dir holds its configuration and its data.
	Dir string

	sys     System
	flags   []string
	log     *os.File
	admin   *testkit.Client  // from its own host, which no cut touches
	process *testkit.Process // the last one; nil before the first
}

// newNode prepares a node; others are the hosts of all nodes.
func newNode(h *Host, sys System, dir string, all []*Host, logs string) (*Node, error) {
	n := &Node{Host: h, Dir: dir, sys: sys}
	if err := os.MkdirAll(filepath.Join(dir, "data"), 0o700); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(filepath.Join(logs, h.Name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	n.log = log
	own := n.URL()
	n.flags = []string{
		"--config.file=" + n.Config(),
		"--storage.path=" + n.Data(),
		fmt.Sprintf("--web.listen-address=%s:%d", h.Addr(), webPort),
		"--web.external-url=http://" + h.Name + ".test/",
		fmt.Sprintf("--cluster.listen-address=%s:%d", h.Addr(), nodePort),
		"--log.level=debug",
	}
	for _, o := range all {
		if o != h {
			n.flags = append(n.flags, fmt.Sprintf("--cluster.peer=%s:%d", o.Addr(), nodePort))
		}
	}
	if sys.Name == Tocsin {
		// Changes to the cluster are taken from the node's own machine only.
		own = fmt.Sprintf("http://127.0.0.1:%d", webPort)
		n.flags = append(n.flags, "--cluster.peer-name="+h.Name, fmt.Sprintf("--raft.bootstrap-expect=%d", len(all)),
			fmt.Sprintf("--web.listen-address=127.0.0.1:%d", webPort))
	}
	n.admin = testkit.NewClientWithDialer(own, h.Dial)
	return n, nil
}

// Config is its configuration file.
func (n *Node) Config() string { return filepath.Join(n.Dir, "config.yml") }

// Data is its data folder.
func (n *Node) Data() string { return filepath.Join(n.Dir, "data") }

// URL is its API's address.
func (n *Node) URL() string { return fmt.Sprintf("http://%s:%d", n.Addr(), webPort) }

// Start starts its process.
func (n *Node) Start() error {
	if n.Running() {
		return fmt.Errorf("start %s: it runs already", n.Name)
	}
	p, err := testkit.Run(testkit.Spec{Name: n.Name, Argv: n.command(slices.Concat(n.sys.Argv, n.flags)...), Output: n.log})
	if err != nil {
		return err
	}
	n.process = p
	return nil
}

// Running reports whether its process has not ended.
func (n *Node) Running() bool { return n.process != nil && n.process.Running() }

// PID is its process ID.
func (n *Node) PID() int { return n.process.PID() }

// Signal sends its process a signal.
func (n *Node) Signal(sig syscall.Signal) error { return n.process.Send(sig) }

// Kill ends its process at once.
func (n *Node) Kill() error {
	if !n.Running() {
		return nil
	}
	if err := n.Signal(syscall.SIGKILL); err != nil {
		return err
	}
	return n.await(10 * time.Second)
}

// Terminate asks its process to end.
func (n *Node) Terminate(limit time.Duration) error {
	if err := n.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return n.await(limit)
}

func (n *Node) await(limit time.Duration) error {
	if _, ended := n.process.Wait(limit); !ended {
		return fmt.Errorf("%s still runs after %v", n.Name, limit)
	}
	return nil
}

// askLimit bounds a request to a node that may hang.
const askLimit = 5 * time.Second

// Do makes a request from the node's own host and decodes the answer into out,
// if that is not nil.
func (n *Node) Do(ctx context.Context, method, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	if err := n.admin.DoJSON(ctx, method, path, in, out); err != nil {
		return fmt.Errorf("ask %s: %w", n.Name, err)
	}
	return nil
}

// close ends the process and the log.
func (n *Node) close() {
	if n.Running() {
		_ = n.Signal(syscall.SIGCONT) // it may be frozen
		_ = n.Kill()
	}
	n.admin.Close()
	_ = n.log.Close()
}
