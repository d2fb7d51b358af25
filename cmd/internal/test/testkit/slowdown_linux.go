package testkit

import (
	"runtime"
	"syscall"
	"testing"
	"time"
)

// Slowdown measures how many times longer a computation takes now than with a CPU to itself. The
// result is 1 on an idle machine. Multiply the time allowed for work by it, so that a test judges
// the server and not the machine's other load. Slowdown uses 100 ms of CPU time.
func Slowdown(t testing.TB) float64 {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cpuTime := func() time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_THREAD, &usage); err != nil {
			t.Fatalf("read the CPU time: %v", err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	began, before := time.Now(), cpuTime()
	var used time.Duration
	for used < 100*time.Millisecond {
		used = cpuTime() - before
	}
	return max(1, float64(time.Since(began))/float64(used))
}
