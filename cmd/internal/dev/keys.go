package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"
	"time"
)

// keysHelp is the last line of the footer. It must fit in screenWidth.
const keysHelp = "1 2 3 kill/restart node | f break/repair oncall | i incident | h help | q quit"

// footer returns the lines that stay below the notifications: the first commands to try, and the keys.
func (d *demo) footer() string {
	lines := d.exports()
	for _, args := range firstCommands {
		lines = append(lines, d.opts.Program+" "+args)
	}
	var b strings.Builder
	for _, line := range lines {
		fmt.Fprintf(&b, "%-*s\n", len(keysHelp), line)
	}
	return b.String() + keysHelp
}

// interact handles key presses and sends alerts until ctx is canceled or the user quits.
func (d *demo) interact(ctx context.Context) {
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	keys := make(chan byte)
	if d.opts.Keys != nil {
		ignoreTerminalStops()
		d.followTerminal()
		defer d.releaseTerminal()
		go readKeys(ctx, d.opts.Keys, keys)
	}
	poll := time.NewTicker(terminalPollInterval)
	defer poll.Stop()
	if !d.opts.Quiet {
		d.startIncident()
	}
	repost := time.NewTicker(repostInterval)
	defer repost.Stop()
	d.sendAlerts(ctx, time.Now())
	for {
		select {
		case <-ctx.Done():
			return
		case <-repost.C:
			d.sendAlerts(ctx, time.Now())
		case <-poll.C:
			d.followTerminal()
		case k := <-keys:
			if k == 'q' {
				return
			}
			d.handleKey(ctx, k)
		}
	}
}

// readKeys reads the keyboard input and sends each byte to the channel. A terminal read cannot be
// interrupted, so after ctx is canceled, readKeys may block until the next key press.
func readKeys(ctx context.Context, in io.Reader, keys chan<- byte) {
	b := make([]byte, 1)
	for {
		_, err := in.Read(b)
		if errors.Is(err, syscall.EIO) && ctx.Err() == nil { // the demo is in the background
			time.Sleep(terminalPollInterval)
			continue
		}
		if err != nil {
			return
		}
		select {
		case keys <- b[0]:
		case <-ctx.Done():
			return
		}
	}
}

func (d *demo) handleKey(ctx context.Context, key byte) {
	switch {
	case key == 'i':
		if d.incidentStart.IsZero() {
			d.startIncident()
		} else {
			d.worsenIncident(time.Now())
		}
		d.sendAlerts(ctx, time.Now())
	case key == 'h':
		d.screen.print(d.urlsText() + d.commandsText())
	case key == 'f':
		d.toggleReceiver()
	case key >= '1' && key < '1'+clusterSize:
		d.toggleNode(d.nodes[key-'1'])
	}
}

// toggleReceiver breaks the webhooks of the rotation's members if they work, and repairs them otherwise.
func (d *demo) toggleReceiver() {
	broken := !d.sink.broken.Load()
	d.sink.broken.Store(broken)
	if broken {
		d.screen.print("\nann and bob are unreachable. Press i: the alert falls back to sms after 15 s.\n")
		return
	}
	d.screen.print("\nann and bob are reachable again.\n")
}

// toggleNode kills n if it is running, and starts it otherwise.
func (d *demo) toggleNode(n *node) {
	if !n.isRunning() {
		if err := d.startNode(n); err != nil {
			d.screen.print(fmt.Sprintf("\n%v\n", err))
			return
		}
		d.screen.print(fmt.Sprintf("\nRestarting %s.\n", n.name))
		return
	}
	n.kill()
	var running []string
	for _, o := range d.nodes {
		if o.isRunning() {
			running = append(running, o.name)
		}
	}
	d.screen.print(fmt.Sprintf("\nKilled %s. %s\n", n.name, whatToWatch(running)))
}

// whatToWatch says how a cluster behaves in which only the named nodes are running.
func whatToWatch(running []string) string {
	switch len(running) {
	case 0:
		return "No node is left to notify. Press 1, 2 or 3 to restart one."
	case 1:
		return "Press i: " + running[0] + " notifies without a quorum, up to 20 s later."
	default:
		return "Press i: " + strings.Join(running, " or ") + " still notifies, and only once."
	}
}
