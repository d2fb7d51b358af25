package dev

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// childAttr returns the process attributes of a node. The node gets its own process group, so that
// Ctrl-C reaches only the demo. If the demo is killed, the kernel terminates the node.
func childAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}

// disableLineBuffering makes a terminal deliver keys immediately and without echo. It does nothing
// if f is not a terminal.
func disableLineBuffering(f *os.File) (undo func()) {
	original, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	if err != nil {
		return func() {}
	}
	unbuffered := *original
	unbuffered.Lflag &^= unix.ICANON | unix.ECHO
	unbuffered.Cc[unix.VMIN], unbuffered.Cc[unix.VTIME] = 1, 0
	if err := unix.IoctlSetTermios(int(f.Fd()), unix.TCSETS, &unbuffered); err != nil {
		return func() {}
	}
	return func() { _ = unix.IoctlSetTermios(int(f.Fd()), unix.TCSETS, original) }
}
