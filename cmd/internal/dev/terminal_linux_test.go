package dev_test

import (
	"fmt"
	"io"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// openTerminal returns the user's and the program's end of a new pseudoterminal.
func openTerminal(t *testing.T) (user, program *os.File) {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { user.Close() })
	if err := unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(user.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if program, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { program.Close() })
	return user, program
}

func TestKeysInTerminal(t *testing.T) {
	user, program := openTerminal(t)
	out := &screen{wrote: make(chan struct{}, 1)}
	go io.Copy(out, user) // ends when the terminal is closed
	startCommand(t, program, program)
	out.waitFor(t, `q quit\x1b\[0m`)
	if _, err := io.WriteString(user, "1"); err != nil {
		t.Fatal(err)
	}
	out.waitFor(t, `Killed node1`)
}
