package dev

import "time"

// terminalPollInterval is how often the demo checks whether it is in the foreground. A shell need not
// send a signal when it moves a running job there.
const terminalPollInterval = 200 * time.Millisecond

// followTerminal enables the keys and the footer while the demo is in the foreground, and otherwise
// leaves the terminal to the shell.
func (d *demo) followTerminal() {
	if d.opts.Keys == nil || isInBackground(d.opts.Keys) {
		d.screen.abandonFooter()
		d.restoreTerminal = nil
		return
	}
	undo := disableLineBuffering(d.opts.Keys) // every time, because the shell enables it after Ctrl-Z
	if d.restoreTerminal == nil {
		d.restoreTerminal = undo
		d.screen.setFooter(d.footer())
	}
}

// releaseTerminal removes the footer and restores the terminal, unless the shell has it already.
func (d *demo) releaseTerminal() {
	d.followTerminal()
	if d.restoreTerminal != nil {
		d.screen.setFooter("")
		d.restoreTerminal()
	}
}
