package dev

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// Options configures the demo. Out and Err are required.
type Options struct {
	// Program is the command name to use in the printed examples.
	Program string
	// Binary is the executable that runs the nodes. It defaults to the current one.
	Binary   string
	LogLevel string
	// Quiet disables the simulated incident.
	Quiet bool
	// Keys is the keyboard input. It may be nil.
	Keys     io.Reader
	Out, Err io.Writer
}

const clusterSize = 3

// startTimeout limits how long the nodes may take to form a cluster.
const startTimeout = 30 * time.Second

// demo is a running demo cluster.
type demo struct {
	opts   Options
	screen *screen
	dir    string
	config string
	nodes  []*node
	server *http.Server
	sink   *sink
	// incidentStart is when the simulated incident began, or zero if none is in progress.
	incidentStart time.Time
}

// Run runs the demo until ctx is canceled or the user quits.
func Run(ctx context.Context, o Options) error {
	dir, err := os.MkdirTemp("", "tocsin-dev-")
	if err != nil {
		return fmt.Errorf("create temporary data directory: %w", err)
	}
	defer os.RemoveAll(dir)
	if o.Binary == "" {
		if o.Binary, err = os.Executable(); err != nil {
			return fmt.Errorf("locate the running binary: %w", err)
		}
	}
	d := &demo{opts: o, screen: &screen{out: o.Out}, dir: dir, config: filepath.Join(dir, "alertmanager.yml")}
	defer d.stop()
	start := time.Now()
	if err := d.start(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	d.screen.print(d.welcomeText(time.Since(start)))
	d.interact(ctx)
	d.screen.print("\nstopping\n")
	return nil
}

func (d *demo) start(ctx context.Context) error {
	address, err := d.startSink()
	if err != nil {
		return err
	}
	for path, text := range map[string]string{d.config: mainConfig("http://" + address + "/"), filepath.Join(d.dir, "tocsin.yml"): extensionsConfig} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return fmt.Errorf("write demo configuration: %w", err)
		}
	}
	if d.nodes, err = newNodes(d.dir); err != nil {
		return err
	}
	for _, n := range d.nodes {
		if err := d.startNode(n); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, n := range d.nodes {
		if err := n.awaitReady(ctx); err != nil {
			return fmt.Errorf("the nodes did not form a cluster: %w", err)
		}
	}
	return nil
}

// startSink starts the webhook receiver and returns its host:port.
func (d *demo) startSink() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("start the receiver: %w", err)
	}
	d.sink = &sink{screen: d.screen, now: time.Now}
	d.server = &http.Server{Handler: d.sink, ReadHeaderTimeout: time.Minute}
	go func() { _ = d.server.Serve(l) }() // returns when stop closes the server
	return l.Addr().String(), nil
}

// stop stops the nodes concurrently, then the receiver.
func (d *demo) stop() {
	var wg sync.WaitGroup
	for _, n := range d.nodes {
		wg.Go(n.stop)
	}
	wg.Wait()
	if d.server != nil {
		d.server.Close()
	}
}

// welcomeText returns the nodes' URLs and some commands to try.
func (d *demo) welcomeText(took time.Duration) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Three Tocsin nodes formed a cluster in %.1f s. Each serves the same web UI:\n\n", took.Seconds())
	var addresses []string
	for _, n := range d.nodes {
		fmt.Fprintf(&b, "  %s   %s\n", n.name, n.url())
		addresses = append(addresses, n.socketAddress())
	}
	b.WriteString("\nNotifications are printed here. Try these commands in another terminal:\n\n")
	fmt.Fprintf(&b, "  export TOCSIN_ADDRESS=%s\n", strings.Join(addresses, ","))
	for _, c := range []struct{ args, comment string }{
		{"alert query", "list the firing alerts"},
		{"why " + diskAlmostFull.name, "who was notified, and who is next"},
		{"ack " + diskAlmostFull.name + ` -c "on it"`, "stop the escalation"},
		{"silence add " + podCrashing.name + ` -d 10m -c "known"`, "mute alerts"},
		{"alert add DiskFull instance=db9 severity=critical", "three nodes, one notification"},
		{"status", "how many nodes may fail"},
		{"report", "what happened"},
	} {
		fmt.Fprintf(&b, "  %s %-50s # %s\n", d.opts.Program, c.args, c.comment)
	}
	fmt.Fprintf(&b, "\nTo change the configuration, edit alertmanager.yml or the tocsin.yml next to it, then run:\n\n  %s config apply %s\n", d.opts.Program, d.config)
	b.WriteString("\n" + keysHelp + "\n")
	return b.String()
}

// screen serializes the output of several goroutines.
type screen struct {
	mu  sync.Mutex
	out io.Writer // guarded by mu
}

func (s *screen) print(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, _ = io.WriteString(s.out, text)
}
