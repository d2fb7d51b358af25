package dev

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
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
	// Keys is the keyboard input, or nil to run without keys.
	Keys io.Reader
	// Terminal is required with Keys. It is the terminal behind Out, and must pass on control
	// sequences, which Out may escape.
	Terminal io.Writer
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
	// extraAlerts holds the newest alerts that the user has added to an incident. extraCount counts all.
	extraAlerts []postableAlert
	extraCount  int
	// restoreTerminal undoes the changes to the terminal. It is nil unless the demo is in the foreground.
	restoreTerminal func()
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
	d := &demo{opts: o, screen: &screen{out: o.Out, terminal: o.Terminal}, dir: dir, config: filepath.Join(dir, "alertmanager.yml")}
	defer d.stop()
	start := time.Now()
	if err := d.start(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	d.screen.print(fmt.Sprintf("Three Tocsin nodes formed a cluster in %.1f s.\n", time.Since(start).Seconds()) + d.introduction())
	d.interact(ctx)
	d.screen.print("\nstopping\n")
	return nil
}

func (d *demo) start(ctx context.Context) error {
	var err error
	if d.nodes, err = newNodes(d.dir); err != nil {
		return err
	}
	address, err := d.startSink()
	if err != nil {
		return err
	}
	files := map[string]string{d.config: mainConfig("http://" + address + "/"), filepath.Join(d.dir, "tocsin.yml"): extensionsConfig}
	for path, text := range files {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return fmt.Errorf("write demo configuration: %w", err)
		}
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
	d.sink = &sink{screen: d.screen, nodes: d.nodes, now: time.Now}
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

// introduction returns the first screen. It lists the commands to try, unless the footer does.
func (d *demo) introduction() string {
	if d.opts.Keys == nil || isInBackground(d.opts.Keys) {
		return d.urlsText() + d.commandsText()
	}
	return d.urlsText() + "\nNotifications are printed here. Try the commands below in another terminal.\n"
}

func (d *demo) urlsText() string {
	var b strings.Builder
	b.WriteString("\nEach node serves the same web UI:\n")
	for _, n := range d.nodes {
		fmt.Fprintf(&b, "  %s   %s\n", n.name, n.url())
	}
	return b.String()
}

// firstCommands holds the arguments of the commands that stay on the screen.
var firstCommands = []string{
	"why " + diskFull.name,
	"ack " + diskFull.name + ` -c "on it"`,
	"silence add " + podCrashing.name + ` -d 10m -c "known"`,
	"status",
}

// exports returns the shell commands that point tocsin at the admin sockets, where it needs no token.
// Three full paths would not fit in a line of the footer.
func (d *demo) exports() []string {
	var sockets []string
	for _, n := range d.nodes {
		sockets = append(sockets, "$DEMO/"+filepath.Base(n.dataDir)+"/admin.sock")
	}
	return []string{"export DEMO='unix://" + d.dir + "'", "export TOCSIN_ADDRESS=" + strings.Join(sockets, ",")}
}

// commandsText returns all commands to try.
func (d *demo) commandsText() string {
	var b strings.Builder
	b.WriteString("\nTry these commands in another terminal:\n")
	for _, line := range d.exports() {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	further := []string{"alert query", "alert add DiskFull instance=db9 severity=critical", "oncall", "report", "config apply " + d.config}
	for _, args := range slices.Concat(firstCommands, further) {
		fmt.Fprintf(&b, "  %s %s\n", d.opts.Program, args)
	}
	return b.String()
}
