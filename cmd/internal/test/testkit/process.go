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

// EnvLogs names a folder that gets the whole output of every process that was
// started; without it only the end of the output of a failed test is shown.
const EnvLogs = "TOCSIN_TEST_LOGS"

// Process is a program that was started for a test. It dies with the test's own
// process at the latest.
type Process struct {
	Name string
	// Log is its standard error, Out its standard output.
	Log, Out *Log
	// Started is when it was started.
	Started time.Time

	cmd  *exec.Cmd
	done chan struct{} // closed when it has ended and its output is read
}

// Spec says what to start.
type Spec struct {
	Name string
	Argv []string
	// Env is added to the test's own environment.
	Env []string
	Dir string
	// Quiet: do not show the output when the test fails.
	Quiet bool
	// Output gets all that the process writes. Then Log and Out stay empty.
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
		if t.Failed() && !spec.Quiet {
			t.Logf("end of the output of %s (pid %d):\n%s%s", p.Name, p.cmd.Process.Pid, p.Out.Tail(20), p.Log.Tail(30))
		}
	})
	return p
}

// Run starts a program. The caller must see to it that it ends.
func Run(spec Spec) (*Process, error) {
	p := &Process{Name: spec.Name, Log: newLog(), Out: newLog(), done: make(chan struct{})}
	p.cmd = exec.Command(spec.Argv[0], spec.Argv[1:]...)
	p.cmd.Dir = spec.Dir
	p.cmd.Env = append(os.Environ(), spec.Env...)
	// The runtime keeps its threads, so the thread that forks lives as long as
	// this process and the death signal comes only with its end. In a process
	// group of its own, whose parent lives, a frozen process is not woken by the
	// kernel. It stays in the session of the tests: the kernel shares processors
	// between sessions, so one of its own would compete with all compilers at once,
	// whatever their priority.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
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

// readOutput reads the output to its end and then waits for the process.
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

// teeFile is the file for a process's whole output, or nil.
func teeFile(t testing.TB, name string) io.WriteCloser {
	dir := os.Getenv(EnvLogs)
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

// PID is the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Running reports whether it has not ended yet.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Signal is Send for a test.
func (p *Process) Signal(t testing.TB, sig syscall.Signal) {
	t.Helper()
	if err := p.Send(sig); err != nil {
		t.Error(err)
	}
}

// Send sends a signal; one for an ended process is lost.
func (p *Process) Send(sig syscall.Signal) error {
	if err := p.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("send %v to %s: %w", sig, p.Name, err)
	}
	return nil
}

// Wait waits up to limit for the end; ok is false if it still runs then. Code
// is -1 when a signal ended it.
func (p *Process) Wait(timeout time.Duration) (code int, ok bool) {
	select {
	case <-p.done:
		return p.cmd.ProcessState.ExitCode(), true
	case <-time.After(timeout):
		return 0, false
	}
}

var listening = regexp.MustCompile(`Listening on.*\baddress="?([^\s"]+)`)

// Address is where a server says that it listens, waiting up to limit for it; ok is
// false if it has not said so by then or by its end.
func (p *Process) Address(timeout time.Duration) (address string, ok bool) {
	line, ok := p.Log.Wait(timeout, listening.MatchString)
	if !ok {
		return "", false
	}
	return listening.FindStringSubmatch(line)[1], true
}

// Terminate asks it to end with SIGTERM; it must do so within limit, with exit
// code 0.
func (p *Process) Terminate(t testing.TB, timeout time.Duration) {
	t.Helper()
	p.Signal(t, syscall.SIGTERM)
	code, ok := p.Wait(timeout)
	switch {
	case !ok:
		t.Errorf("%s still runs %v after SIGTERM", p.Name, timeout)
		p.Kill()
	case code != 0:
		t.Errorf("%s ended with exit code %d after SIGTERM, want 0", p.Name, code)
	}
}

// Kill ends it at once and waits for the end.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have ended by itself
	<-p.done
}
