package dev

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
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
	if f, ok := d.opts.Keys.(*os.File); ok {
		defer disableLineBuffering(f)()
	}
	keys := make(chan byte)
	if d.opts.Keys != nil {
		d.screen.setFooter(d.footer())
		defer d.screen.setFooter("")
		go readKeys(ctx, d.opts.Keys, keys)
	}
	if !d.opts.Quiet {
		d.startIncident()
	}
	resend := time.NewTicker(resendInterval)
	defer resend.Stop()
	d.sendAlerts(ctx, time.Now())
	for {
		select {
		case <-ctx.Done():
			return
		case <-resend.C:
			d.sendAlerts(ctx, time.Now())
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

func (d *demo) handleKey(ctx context.Context, key byte) {
	switch {
	case key == 'i':
		d.startIncident()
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
		d.screen.print("\nThe members of oncall now respond with 503. Add a critical alert, and it falls\nback to sms after 15 s.\n")
		return
	}
	d.screen.print("\nThe members of oncall are reachable again.\n")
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
			running = append(running, o.name+" "+o.url())
		}
	}
	switch len(running) {
	case 0:
		d.screen.print(fmt.Sprintf("\nKilled %s. No nodes are left, so no notifications are sent.\n", n.name))
	case 1:
		d.screen.print(fmt.Sprintf("\nKilled %s. One node is left: %s. It notifies without a quorum, up to 20 s later.\n", n.name, running[0]))
	default:
		d.screen.print(fmt.Sprintf("\nKilled %s. Still running: %s.\n", n.name, strings.Join(running, ", ")))
	}
}
