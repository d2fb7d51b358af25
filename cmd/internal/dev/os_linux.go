package dev

import (
	"io"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// childAttr returns the process attributes of a node. The node gets its own process group, so that
// Ctrl-C reaches only the demo. If the demo is killed, the kernel terminates the node.
func childAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}

// disableLineBuffering makes a terminal deliver keys immediately and without echo. It does nothing
// if in is not a terminal.
func disableLineBuffering(in io.Reader) (undo func()) {
	f, ok := in.(*os.File)
	if !ok {
		return func() {}
	}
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

// isInBackground reports whether in is a terminal that another job, such as the shell, is using.
func isInBackground(in io.Reader) bool {
	f, ok := in.(*os.File)
	if !ok {
		return false
	}
	foreground, err := unix.IoctlGetUint32(int(f.Fd()), unix.TIOCGPGRP)
	return err == nil && int(foreground) != unix.Getpgrp()
}

// ignoreTerminalStops keeps the kernel from stopping the demo when it uses the terminal from the
// background. A read then fails with EIO.
func ignoreTerminalStops() { signal.Ignore(syscall.SIGTTIN, syscall.SIGTTOU) }
