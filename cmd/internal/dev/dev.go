// Package dev is `tocsin dev`: three nodes on loopback with temporary data, a receiver
// that prints what it gets, and a small incident to watch.
//
// The nodes are processes of their own, as on three machines, so that one of them can be
// killed. The package owns what the person who tries it sees. It must not know how a node
// works. Nothing of it outlives it: the nodes end with it, and their data is removed.
package dev

import (
	"context"
	"errors"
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

// Options say how the demonstration is run. Out and Err are needed.
type Options struct {
	// Program is the name by which the program was called, for the commands that are
	// printed. Binary is the file that runs the nodes; default: this program's.
	Program, Binary string
	LogLevel        string
	// Quiet leaves the incident out.
	Quiet bool
	// Keys are what the person types; nil: nothing.
	Keys     io.Reader
	Out, Err io.Writer
}

// size is how many nodes the demonstration has.
const size = 3

// formWithin bounds how long the nodes have to form a cluster.
const formWithin = 30 * time.Second

// ErrForm says that the nodes did not form a cluster in time.
var ErrForm = errors.New("the nodes did not form a cluster in time")

// demonstration is what runs.
type demonstration struct {
	opts   Options
	screen *screen
	folder string
	config string
	nodes  []*node
	server *http.Server
	// incidents counts those that play.
	incidents sync.WaitGroup
}

// Run runs the demonstration until ctx ends or the person quits.
func Run(ctx context.Context, o Options) error {
	folder, err := os.MkdirTemp("", "tocsin-dev-")
	if err != nil {
		return fmt.Errorf("make the temporary data folder: %w", err)
	}
	defer os.RemoveAll(folder)
	if o.Binary == "" {
		if o.Binary, err = os.Executable(); err != nil {
			return fmt.Errorf("find this program's file: %w", err)
		}
	}
	d := &demonstration{opts: o, screen: &screen{out: o.Out}, folder: folder, config: filepath.Join(folder, "alertmanager.yml")}
	defer d.stop()
	start := time.Now()
	if err := d.start(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	d.screen.print(d.welcome(time.Since(start)))
	d.play(ctx)
	d.screen.print("\nstopping\n")
	return nil
}

func (d *demonstration) start(ctx context.Context) error {
	address, err := d.startSink()
	if err != nil {
		return err
	}
	if err := os.WriteFile(d.config, []byte(demo("http://"+address+"/")), 0o600); err != nil {
		return fmt.Errorf("write the demonstration's configuration: %w", err)
	}
	if d.nodes, err = newNodes(d.folder); err != nil {
		return err
	}
	for _, n := range d.nodes {
		if err := d.startNode(n); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, formWithin)
	defer cancel()
	for _, n := range d.nodes {
		if err := n.awaitReady(ctx); err != nil {
			return fmt.Errorf("%w: %w", ErrForm, err)
		}
	}
	return nil
}

// startSink starts the receiver and returns its host:port.
func (d *demonstration) startSink() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("start the receiver: %w", err)
	}
	d.server = &http.Server{Handler: &sink{screen: d.screen, now: time.Now}, ReadHeaderTimeout: time.Minute}
	go d.server.Serve(l) // ends with Close, in stop
	return l.Addr().String(), nil
}

// stop takes the nodes down, all at once, then the receiver.
func (d *demonstration) stop() {
	d.incidents.Wait()
	var wg sync.WaitGroup
	for _, n := range d.nodes {
		wg.Go(n.stop)
	}
	wg.Wait()
	if d.server != nil {
		d.server.Close()
	}
}

// welcome says where things are and what to try.
func (d *demonstration) welcome(took time.Duration) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Three nodes of Tocsin formed a cluster in %.1f s. Their pages, the same on all three:\n\n", took.Seconds())
	for _, n := range d.nodes {
		fmt.Fprintf(&b, "  %s   %s\n", n.name, n.url())
	}
	command := func(what, args string) {
		fmt.Fprintf(&b, "\n  # %s\n  %s %s\n", what, d.opts.Program, args+d.address())
	}
	b.WriteString("\nWhat the receivers get is printed here. To try, in another terminal:\n")
	command("an alert: one notification, although there are three nodes", `alert add DiskFull instance=db9 severity=critical --annotation summary="Disk of db9 is full"`)
	command("silence it", `silence add DiskFull -d 10m -c "new disk is coming"`)
	command("who leads, and how many nodes may fail", "status")
	command("change the configuration, after you edited it", "config apply "+d.config)
	b.WriteString("\n" + keysText + "\n")
	return b.String()
}

// address is the flag that the commands need, if the first node has not the default port.
func (d *demonstration) address() string {
	if first := d.nodes[0]; first.web != "127.0.0.1:9093" {
		return " --address " + strings.TrimSuffix(first.url(), "/")
	}
	return ""
}

// screen is where several goroutines print, one text at a time.
type screen struct {
	mu  sync.Mutex
	out io.Writer // guarded by mu
}

func (s *screen) print(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	io.WriteString(s.out, text)
}

// keysText says what can be typed.
const keysText = "Press 1, 2 or 3 to kill that node or to start it again, i for an incident, q to quit."

// play does what the person types until ctx ends or he quits.
func (d *demonstration) play(ctx context.Context) {
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	if f, ok := d.opts.Keys.(*os.File); ok {
		defer singleKeys(f)()
	}
	keys := make(chan byte)
	if d.opts.Keys != nil {
		go readKeys(ctx, d.opts.Keys, keys)
	}
	if !d.opts.Quiet {
		d.startIncident(ctx)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case k := <-keys:
			if k == 'q' {
				return
			}
			d.press(ctx, k)
		}
	}
}

// readKeys passes on what is typed. Nothing can end a read of a terminal, so it ends with the
// process or with the input.
func readKeys(ctx context.Context, in io.Reader, keys chan<- byte) {
	b := make([]byte, 1)
	for {
		if _, err := in.Read(b); err != nil {
			return
		}
		select {
		case keys <- b[0]:
		case <-ctx.Done():
			return
		}
	}
}

func (d *demonstration) press(ctx context.Context, key byte) {
	switch {
	case key == 'i':
		d.startIncident(ctx)
	case key >= '1' && key < '1'+size:
		d.toggle(d.nodes[key-'1'])
	}
}

// toggle kills a node that runs, and starts one that does not.
func (d *demonstration) toggle(n *node) {
	if !n.runs() {
		if err := d.startNode(n); err != nil {
			d.screen.print(fmt.Sprintf("\n%v\n", err))
			return
		}
		d.screen.print(fmt.Sprintf("\n%s starts again.\n", n.name))
		return
	}
	n.kill()
	var left []string
	for _, o := range d.nodes {
		if o.runs() {
			left = append(left, o.name+" "+o.url())
		}
	}
	switch len(left) {
	case 0:
		d.screen.print(fmt.Sprintf("\n%s is killed. No node is left, so nobody is notified.\n", n.name))
	case 1:
		d.screen.print(fmt.Sprintf("\n%s is killed. One node is left: %s. It notifies without the others, up to 20 s later.\n", n.name, left[0]))
	default:
		d.screen.print(fmt.Sprintf("\n%s is killed. The others go on: %s.\n", n.name, strings.Join(left, ", ")))
	}
}
