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
	c := start(t)
	file := filepath.Join(t.TempDir(), "file")
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENOSPC} {
		f, err := fault.FailSync(c.pid(), fault.Sync{Errno: errno})
		requireSupported(t, err)
		for range 3 {
			if got := c.call("write %s", file); got != done(errno) {
				t.Errorf("a sync that must fail: %s, want %s", got, done(errno))
			}
		}
		check(t, f.Stop())
		if got := c.call("write %s", file); got != done(nil) {
			t.Errorf("a sync after the fault: %s", got)
		}
		check(t, f.Stop())
	}
}

func TestSlowSync(t *testing.T) {
	t.Parallel()
	c := start(t)
	file := filepath.Join(t.TempDir(), "file")
	const delay = 700 * time.Millisecond
	f, err := fault.FailSync(c.pid(), fault.Sync{Delay: delay})
	requireSupported(t, err)
	began := time.Now()
	if got := c.call("write %s", file); got != done(nil) {
		t.Errorf("a slow sync: %s", got)
	}
	if took := time.Since(began); took < delay {
		t.Errorf("a slow sync took %v, want %v at least", took, delay)
	}
	check(t, f.Stop())
}

// TestStopInDelay ends a fault while a sync hangs in it.
func TestStopInDelay(t *testing.T) {
	t.Parallel()
	c := start(t)
	f, err := fault.FailSync(c.pid(), fault.Sync{Delay: time.Hour})
	requireSupported(t, err)
	c.send("write %s", filepath.Join(t.TempDir(), "file"))
	if got, ok := c.receive(300 * time.Millisecond); ok {
		t.Errorf("a sync that must hang: %s", got)
	}
	check(t, f.Stop())
	if got, ok := c.receive(10 * time.Second); !ok {
		t.Errorf("a sync still hangs after the fault (%s)", got)
	}
}

func TestFailSyncRefuses(t *testing.T) {
	t.Parallel()
	c := start(t)
	for _, how := range []fault.Sync{{}, {Delay: -time.Second}, {Delay: time.Nanosecond}, {Errno: 9999}} {
		if _, err := fault.FailSync(c.pid(), how); err == nil {
			t.Errorf("FailSync(%+v) succeeded", how)
		}
	}
	f, err := fault.FailSync(c.pid(), fault.Sync{Errno: syscall.EIO})
	requireSupported(t, err)
	if _, err := fault.FailSync(c.pid(), fault.Sync{Errno: syscall.EIO}); !errors.Is(err, fault.ErrUnsupported) {
		t.Errorf("a process traced twice: %v, want %v", err, fault.ErrUnsupported)
	}
	if got := c.call("write %s", filepath.Join(t.TempDir(), "file")); got != done(syscall.EIO) {
		t.Errorf("after a refused second fault a sync returned %s", got)
	}
	check(t, fault.Kill(c.pid()))
	check(t, f.Stop()) // after the end of the process
	if _, err := fault.FailSync(c.pid(), fault.Sync{Errno: syscall.EIO}); err == nil {
		t.Error("FailSync of a process that has exited succeeded")
	}
}
