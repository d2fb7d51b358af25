//go:build system

package fault_test

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
)

func TestFailSync(t *testing.T) {
	t.Parallel()
	c := startChild(t)
	file := filepath.Join(t.TempDir(), "file")
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENOSPC} {
		f, err := fault.FailSync(c.pid(), fault.Sync{Errno: errno})
		noError(t, err)
		for range 3 {
			if got := c.call("write %s", file); got != responseFor(errno) {
				t.Errorf("a sync during the fault returned %q, want %q", got, responseFor(errno))
			}
		}
		check(t, f.Stop())
		if got := c.call("write %s", file); got != responseFor(nil) {
			t.Errorf("a sync after Stop returned %q, want success", got)
		}
		check(t, f.Stop())
	}
}

func TestSlowSync(t *testing.T) {
	t.Parallel()
	c := startChild(t)
	file := filepath.Join(t.TempDir(), "file")
	const delay = 700 * time.Millisecond
	f, err := fault.FailSync(c.pid(), fault.Sync{Delay: delay})
	noError(t, err)
	began := time.Now()
	if got := c.call("write %s", file); got != responseFor(nil) {
		t.Errorf("a slow sync returned %q, want success", got)
	}
	if took := time.Since(began); took < delay {
		t.Errorf("a slow sync took %v, want %v at least", took, delay)
	}
	check(t, f.Stop())
}

// TestStopReleasesDelayedSync stops a fault while it is delaying a sync.
func TestStopReleasesDelayedSync(t *testing.T) {
	t.Parallel()
	c := startChild(t)
	f, err := fault.FailSync(c.pid(), fault.Sync{Delay: time.Hour})
	noError(t, err)
	c.send("write %s", filepath.Join(t.TempDir(), "file"))
	if got, ok := c.receive(300 * time.Millisecond); ok {
		t.Errorf("a delayed sync returned %q, want it to block", got)
	}
	check(t, f.Stop())
	if got, ok := c.receive(10 * time.Second); !ok {
		t.Errorf("the sync still blocks after Stop (response %q)", got)
	}
}

func TestFailSyncErrors(t *testing.T) {
	t.Parallel()
	c := startChild(t)
	for _, invalid := range []fault.Sync{{}, {Delay: -time.Second}, {Delay: time.Nanosecond}, {Errno: 9999}} {
		if _, err := fault.FailSync(c.pid(), invalid); err == nil {
			t.Errorf("FailSync(%+v) succeeded", invalid)
		}
	}
	f, err := fault.FailSync(c.pid(), fault.Sync{Errno: syscall.EIO})
	noError(t, err)
	if _, err := fault.FailSync(c.pid(), fault.Sync{Errno: syscall.EIO}); !errors.Is(err, fault.ErrUnsupported) {
		t.Errorf("a second FailSync of the same process = %v, want %v", err, fault.ErrUnsupported)
	}
	if got := c.call("write %s", filepath.Join(t.TempDir(), "file")); got != responseFor(syscall.EIO) {
		t.Errorf("after the second FailSync failed, a sync returned %q, want the first fault's EIO", got)
	}
	check(t, fault.Kill(c.pid()))
	check(t, f.Stop()) // Stop works after the process has exited
	if _, err := fault.FailSync(c.pid(), fault.Sync{Errno: syscall.EIO}); err == nil {
		t.Error("FailSync of a process that has exited succeeded")
	}
}
