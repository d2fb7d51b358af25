//go:build system

package fault_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
)

func TestPause(t *testing.T) {
	t.Parallel()
	c := startChild(t)
	c.call("hello")
	for range 3 {
		noError(t, fault.Pause(c.pid()))
		c.send("hello")
		if got, ok := c.receive(200 * time.Millisecond); ok {
			t.Errorf("a paused process responded %q", got)
		}
		check(t, fault.Pause(c.pid())) // already paused
		check(t, fault.Resume(c.pid()))
		if _, ok := c.receive(10 * time.Second); !ok {
			t.Error("the process did not respond after Resume")
		}
	}
	check(t, fault.Resume(c.pid())) // resuming a running process is not an error
}

func TestKill(t *testing.T) {
	t.Parallel()
	for _, paused := range []bool{false, true} {
		c := startChild(t)
		c.call("hello")
		if paused {
			check(t, fault.Pause(c.pid()))
		}
		check(t, fault.Kill(c.pid()))
		if got, ok := c.receive(10 * time.Second); ok {
			t.Errorf("a killed process responded %q", got)
		}
		check(t, fault.Kill(c.pid()))
	}
}

// TestTrap checks that concurrent calls of Trigger cause one pause.
func TestTrap(t *testing.T) {
	t.Parallel()
	a, b := startChild(t), startChild(t)
	const length = 600 * time.Millisecond
	trap := fault.NewTrap(length)
	if pid := trap.PausedPID(); pid != 0 {
		t.Errorf("PausedPID() = %d before Trigger, want 0", pid)
	}
	began := time.Now()
	var triggered atomic.Int32
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			if trap.Trigger([]*child{a, b}[i%2].pid()) {
				triggered.Add(1)
			}
		})
	}
	wg.Wait()
	if n := triggered.Load(); n != 1 {
		t.Fatalf("Trigger returned true %d times, want once", n)
	}
	paused, running := a, b
	if trap.PausedPID() == b.pid() {
		paused, running = b, a
	}
	running.call("hello")
	// The resumed process may respond before Done is closed.
	got := paused.call("hello")
	if took := time.Since(began); took < length {
		t.Errorf("the paused process responded %q after %v, want at least %v", got, took, length)
	}
	<-trap.Done()
	check(t, trap.Err())
}

func TestTrapOnExitedProcess(t *testing.T) {
	t.Parallel()
	trap := fault.NewTrap(time.Hour)
	trap.Trigger(1 << 30)
	<-trap.Done()
	if trap.Err() == nil {
		t.Error("Err is nil for a process that has exited")
	}
}
