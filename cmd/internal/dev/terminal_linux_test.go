package dev_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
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

// TestBackgroundJob starts the demo with & in a shell. It must notify there, and take keys after fg.
func TestBackgroundJob(t *testing.T) {
	user, program := openTerminal(t)
	out := &screen{wrote: make(chan struct{}, 1)}
	go io.Copy(out, user) // ends when the terminal is closed
	t.Setenv("TMPDIR", t.TempDir())
	shell := exec.CommandContext(t.Context(), "sh", "-mc", `"$0" dev & trap 'kill $!' TERM; read line; fg`, os.Args[0])
	shell.Stdin, shell.Stdout, shell.Stderr = program, program, program
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	shell.Cancel = func() error { return shell.Process.Signal(syscall.SIGTERM) }
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	press := func(keys string) {
		if _, err := io.WriteString(user, keys); err != nil {
			t.Fatal(err)
		}
	}
	out.waitFor(t, `^[^\x1b]*export DEMO[^\x1b]* notified `)
	press("\n")
	out.waitFor(t, `q quit\x1b\[0m`)
	press("1")
	out.waitFor(t, `Killed node1`)
	press("q")
	out.waitFor(t, `stopping`)
	if err := shell.Wait(); err != nil {
		t.Error(err)
	}
}
