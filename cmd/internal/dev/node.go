package dev

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// node is a demo node, which may or may not be running.
type node struct {
	name string
	// apiAddress and clusterAddress have the form host:port.
	apiAddress, clusterAddress string
	dataDir                    string
	peers                      []string

	cmd  *exec.Cmd     // nil until the node is first started
	done chan struct{} // closed when the process exits
}

// newNodes names the nodes and picks their ports.
func newNodes(dir string) ([]*node, error) {
	var nodes []*node
	var peers []string
	for i := range clusterSize {
		web, err := freeAddress(9093 + 100*i)
		if err != nil {
			return nil, err
		}
		cluster, err := freeAddress(9094 + 100*i)
		if err != nil {
			return nil, err
		}
		name := fmt.Sprintf("node%d", i+1)
		dataDir := filepath.Join(dir, strconv.Itoa(i+1)) // short, so that the exports fit on the screen
		nodes = append(nodes, &node{name: name, apiAddress: web, clusterAddress: cluster, dataDir: dataDir})
		peers = append(peers, cluster)
	}
	for _, n := range nodes {
		n.peers = peers
	}
	return nodes, nil
}

// freeAddress returns a loopback address with the given port. If that port is taken, it picks a
// free one.
func freeAddress(port int) (string, error) {
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return "", fmt.Errorf("find a free port: %w", err)
	}
	defer l.Close()
	return l.Addr().String(), nil
}

func (n *node) url() string { return "http://" + n.apiAddress + "/" }

// startNode starts a node's process.
func (d *demo) startNode(n *node) error {
	args := []string{
		"server", "--config.file=" + d.config, "--storage.path=" + n.dataDir, "--log.level=" + d.opts.LogLevel,
		"--web.listen-address=" + n.apiAddress, "--web.external-url=" + n.url(),
		"--cluster.listen-address=" + n.clusterAddress, "--cluster.peer-name=" + n.name,
	}
	for _, p := range n.peers {
		args = append(args, "--cluster.peer="+p)
	}
	cmd := exec.Command(d.opts.Binary, args...)
	log := &logWriter{d.screen, d.opts.Err}
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = childAttr()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	n.cmd, n.done = cmd, make(chan struct{})
	go func(done chan struct{}) {
		defer close(done)
		_ = cmd.Wait()
	}(n.done)
	return nil
}

// awaitReady polls the node's readiness endpoint until it succeeds.
func (n *node) awaitReady(ctx context.Context) error {
	for {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.url()+"-/ready", nil)
		if err != nil {
			return err
		}
		if resp, err := http.DefaultClient.Do(req); err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return nil
			}
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-n.done:
			return fmt.Errorf("%s exited: %s", n.name, n.cmd.ProcessState)
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w", n.name, ctx.Err())
		}
	}
}

func (n *node) isRunning() bool {
	if n.cmd == nil {
		return false
	}
	select {
	case <-n.done:
		return false
	default:
		return true
	}
}

// kill ends the process with SIGKILL, to simulate a crash.
func (n *node) kill() {
	_ = n.cmd.Process.Kill()
	<-n.done
}

// stopTimeout is how long a node may take to shut down gracefully.
const stopTimeout = 10 * time.Second

// stop sends SIGTERM, and kills the process if it has not exited after stopTimeout.
func (n *node) stop() {
	if !n.isRunning() {
		return
	}
	_ = n.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-n.done:
	case <-time.After(stopTimeout):
		n.kill()
	}
}
