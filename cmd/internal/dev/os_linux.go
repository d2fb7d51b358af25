package dev

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// childAttr keeps Ctrl-C from the nodes, which are stopped in order, and has the kernel end
// them if this process is killed.
func childAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}

// singleKeys has a terminal give each key as it is pressed, and returns what undoes it. Where f is
// no terminal it does nothing.
func singleKeys(f *os.File) (undo func()) {
	before, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	if err != nil {
		return func() {}
	}
	now := *before
	now.Lflag &^= unix.ICANON | unix.ECHO
	now.Cc[unix.VMIN], now.Cc[unix.VTIME] = 1, 0
	if err := unix.IoctlSetTermios(int(f.Fd()), unix.TCSETS, &now); err != nil {
		return func() {}
	}
	return func() { _ = unix.IoctlSetTermios(int(f.Fd()), unix.TCSETS, before) }
}
