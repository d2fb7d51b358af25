package testkit

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// envLogs is the environment variable that names a directory for the full standard error of every
// process. Without it, a test shows only the last lines of output, and only if it fails.
const envLogs = "TOCSIN_TEST_LOGS"

// Process is a child process of a test. It is killed when the test binary exits.
type Process struct {
	Name string
	// Log collects the standard error, and Out the standard output.
	Log, Out *Log
	Started  time.Time

	cmd  *exec.Cmd
	done chan struct{} // closed once the process has exited and its output is read
}

// Spec describes a process to start.
type Spec struct {
	Name string
	Argv []string
	// Env is added to the test's own environment.
	Env []string
	Dir string
	// Quiet keeps the process's output out of the test log if the test fails.
	Quiet bool
	// Output, if set, receives all output instead of Process.Log and Process.Out.
	Output *os.File

	tee io.WriteCloser // gets a copy of Log; may be nil
}

// Start starts a program for a test, and kills it at the test's end.
func Start(t testing.TB, spec Spec) *Process {
	t.Helper()
	spec.tee = teeFile(t, spec.Name)
	p, err := Run(spec)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Kill()
		if crash := p.Log.Crash(); t.Failed() && crash != "" {
			t.Logf("%s (pid %d) crashed:\n%s", p.Name, p.PID(), crash)
		}
		if t.Failed() && !spec.Quiet {
			t.Logf("end of the output of %s (pid %d):\n%s%s", p.Name, p.cmd.Process.Pid, p.Out.Tail(20), p.Log.Tail(30))
		}
	})
	return p
}

// Run starts a program. The caller must stop it.
func Run(spec Spec) (*Process, error) {
	p := &Process{Name: spec.Name, Log: newLog(), Out: newLog(), done: make(chan struct{})}
	p.cmd = exec.Command(spec.Argv[0], spec.Argv[1:]...)
	p.cmd.Dir = spec.Dir
	p.cmd.Env = append(os.Environ(), spec.Env...)
	p.cmd.SysProcAttr = childAttributes()
	read := p.wait
	if spec.Output != nil {
		p.cmd.Stdout, p.cmd.Stderr = spec.Output, spec.Output
	} else {
		stderr, err := p.cmd.StderrPipe()
		if err != nil {
			return nil, fmt.Errorf("start %s: %w", spec.Name, err)
		}
		stdout, err := p.cmd.StdoutPipe()
		if err != nil {
			return nil, fmt.Errorf("start %s: %w", spec.Name, err)
		}
		read = func() { p.readOutput(stdout, stderr, spec.tee) }
	}
	p.Started = time.Now()
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", spec.Name, err)
	}
	go read()
	return p, nil
}

// readOutput reads the output until EOF and then waits for the process.
func (p *Process) readOutput(stdout, stderr io.Reader, tee io.WriteCloser) {
	out := make(chan struct{})
	go func() { defer close(out); p.Out.consume(stdout, nil) }()
	if tee != nil {
		defer tee.Close()
		p.Log.consume(stderr, tee)
	} else {
		p.Log.consume(stderr, nil)
	}
	<-out
	p.wait()
}

func (p *Process) wait() {
	defer close(p.done)
	_ = p.cmd.Wait() // the exit code is read from the process's state
}

// teeFile opens a log file for the process in the directory named by envLogs. It returns nil if
// that variable is unset.
func teeFile(t testing.TB, name string) io.WriteCloser {
	dir := os.Getenv(envLogs)
	if dir == "" {
		return nil
	}
	file := strings.ReplaceAll(t.Name(), "/", "_") + "." + name + ".log"
	f, err := os.OpenFile(filepath.Join(dir, file), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		t.Fatalf("open the log for %s: %v", name, err)
	}
	return f
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Running reports whether the process has not exited yet.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Signal is like Send, but fails the test on error.
func (p *Process) Signal(t testing.TB, sig syscall.Signal) {
	t.Helper()
	if err := p.Send(sig); err != nil {
		t.Error(err)
	}
}

// Send sends a signal. It is not an error if the process has exited.
func (p *Process) Send(sig syscall.Signal) error {
	if err := p.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("send %v to %s: %w", sig, p.Name, err)
	}
	return nil
}

// Wait returns the exit code, which is -1 if a signal killed the process. It returns false if the
// timeout expires first.
func (p *Process) Wait(timeout time.Duration) (code int, ok bool) {
	select {
	case <-p.done:
		return p.cmd.ProcessState.ExitCode(), true
	case <-time.After(timeout):
		return 0, false
	}
}

var listening = regexp.MustCompile(`Listening on.*\baddress="?([^\s"]+)`)

// Address returns the listen address that a server logs. It returns false if the timeout expires or
// the process exits first.
func (p *Process) Address(timeout time.Duration) (address string, ok bool) {
	line, ok := p.Log.Wait(timeout, listening.MatchString)
	if !ok {
		return "", false
	}
	return listening.FindStringSubmatch(line)[1], true
}

// Terminate sends SIGTERM. The process must exit with code 0 before the timeout.
func (p *Process) Terminate(t testing.TB, timeout time.Duration) {
	t.Helper()
	p.Signal(t, syscall.SIGTERM)
	code, ok := p.Wait(timeout)
	switch {
	case !ok:
		t.Errorf("%s still runs %v after SIGTERM", p.Name, timeout)
		p.Kill()
	case code != 0:
		t.Errorf("%s exited with code %d after SIGTERM, want 0", p.Name, code)
	}
}

// Kill kills the process and waits for it to exit.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have exited already
	<-p.done
}
