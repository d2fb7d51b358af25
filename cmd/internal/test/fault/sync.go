//go:build linux

package fault

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Sync describes a fault in fsync and fdatasync.
type Sync struct {
	// Errno, if set, makes each call fail with this error instead of syncing.
	Errno syscall.Errno
	// Delay is added before each call. It must be a whole number of microseconds.
	Delay time.Duration
}

// SyncFault is a running fault injection, as started by FailSync.
type SyncFault struct {
	pid    int
	strace *exec.Cmd
	stderr *os.File      // strace's standard error, already unlinked
	done   chan struct{} // closed when strace has exited
}

// FailSync injects a fault into every fsync and fdatasync of a running process until Stop. It uses
// strace, which slows all of the process's system calls by a few microseconds.
func FailSync(pid int, fault Sync) (*SyncFault, error) {
	inject, err := fault.straceArgs()
	if err != nil {
		return nil, err
	}
	path, err := lookTool("strace")
	if err != nil {
		return nil, err
	}
	f := &SyncFault{pid: pid, done: make(chan struct{})}
	if f.stderr, err = os.CreateTemp("", "strace-"); err != nil {
		return nil, fmt.Errorf("trace process %d: %w", pid, err)
	}
	_ = os.Remove(f.stderr.Name()) // the open file is enough
	f.strace = exec.Command(path, "-f", "-qq", "-o", "/dev/null", "-p", fmt.Sprint(pid),
		"-e", "trace=fsync,fdatasync", "-e", "signal=none", "-e", "inject=fsync,fdatasync"+inject)
	f.strace.Stderr = f.stderr
	// If the tracer dies, the process continues untraced.
	f.strace.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	if err := f.strace.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("start strace: %w", err), f.stderr.Close())
	}
	go f.reap()
	if err := f.awaitAttached(); err != nil {
		return nil, errors.Join(err, f.Stop())
	}
	return f, nil
}

// reap waits for strace to exit and kills its process group. At startup strace forks children to
// probe the kernel, and leaks them if it is killed at that moment.
func (f *SyncFault) reap() {
	defer close(f.done)
	pid := f.strace.Process.Pid
	for unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
		continue
	}
	_ = unix.Kill(-pid, unix.SIGKILL) // the PID cannot be reused before Wait
	_ = f.strace.Wait()               // errors are read from stderr
}

// straceError returns strace's standard error as an error.
func (f *SyncFault) straceError() error {
	text := make([]byte, 1000)
	n, _ := f.stderr.ReadAt(text, 0) // a short read is expected
	return errors.New(strings.TrimSpace(string(text[:n])))
}

// straceArgs returns the fault as a suffix for strace's inject option.
func (s Sync) straceArgs() (string, error) {
	var b strings.Builder
	if s.Errno != 0 {
		name := unix.ErrnoName(s.Errno)
		if name == "" {
			return "", fmt.Errorf("fail syncs with error number %d: it has no name", uintptr(s.Errno))
		}
		b.WriteString(":error=" + name)
	}
	if s.Delay < 0 || s.Delay%time.Microsecond != 0 {
		return "", fmt.Errorf("delay syncs by %v: want whole microseconds", s.Delay)
	}
	if s.Delay > 0 {
		fmt.Fprintf(&b, ":delay_enter=%d", s.Delay.Microseconds())
	}
	if b.Len() == 0 {
		return "", errors.New("inject a sync fault: neither Errno nor Delay is set")
	}
	return b.String(), nil
}

// awaitAttached waits until strace traces every thread.
func (f *SyncFault) awaitAttached() error {
	return awaitAllThreads(f.pid, "traced", func(dir string) (bool, error) {
		select {
		case <-f.done:
			return false, unsupported(fmt.Sprintf("trace process %d", f.pid), f.straceError())
		default:
		}
		tracerPID, err := tracer(dir)
		return tracerPID == f.strace.Process.Pid, err
	})
}

// Stop removes the fault, so that syncs work normally when it returns. It may be called more than
// once, and after the process has exited.
func (f *SyncFault) Stop() error {
	defer f.stderr.Close()
	// On SIGTERM strace detaches before it exits, even during an injected delay.
	_ = f.strace.Process.Signal(syscall.SIGTERM) // it may have exited already
	select {
	case <-f.done:
	case <-time.After(waitTimeout):
		_ = f.strace.Process.Kill()
		<-f.done
	}
	err := awaitAllThreads(f.pid, "detached", func(dir string) (bool, error) {
		tracerPID, err := tracer(dir)
		if err != nil {
			return false, err
		}
		s, err := threadState(dir)
		return tracerPID != f.strace.Process.Pid && s != 't', err
	})
	if isGone(err) {
		return nil // the process has exited
	}
	return err
}
