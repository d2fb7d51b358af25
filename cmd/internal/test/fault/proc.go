//go:build linux

package fault

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Process state is polled. The timeout is generous because the machine may be busy.
const (
	pollInterval = time.Millisecond
	waitTimeout  = 10 * time.Second
)

// threads returns the /proc directories of a process's threads.
func threads(pid int) ([]string, error) {
	dir := fmt.Sprintf("/proc/%d/task", pid)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("list the threads of process %d: %w", pid, err)
	}
	out := make([]string, 0, len(entries))
	for _, e := range entries {
		out = append(out, dir+"/"+e.Name())
	}
	return out, nil
}

// awaitAllThreads polls until the given function returns true for every thread of a process.
// Threads that exit meanwhile are ignored.
func awaitAllThreads(pid int, state string, check func(dir string) (bool, error)) error {
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(pollInterval) {
		all, err := allThreads(pid, check)
		if err != nil || all {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("process %d: not every thread is %s after %v", pid, state, waitTimeout)
		}
	}
}

func allThreads(pid int, check func(dir string) (bool, error)) (bool, error) {
	dirs, err := threads(pid)
	if err != nil {
		return false, err
	}
	for _, dir := range dirs {
		ok, err := check(dir)
		switch {
		case isGone(err):
		case err != nil:
			return false, err
		case !ok:
			return false, nil
		}
	}
	return true, nil
}

// isGone reports whether err means that the process or thread has exited.
func isGone(err error) bool {
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, unix.ESRCH)
}

// threadState returns the state letter of a thread: R (running), S (sleeping), D (disk wait), T
// (stopped), t (stopped by a tracer), Z or X (exited).
func threadState(dir string) (byte, error) {
	data, err := os.ReadFile(dir + "/stat")
	if err != nil {
		return 0, err
	}
	// The state follows the command name, which is in parentheses and may contain any character.
	i := bytes.LastIndexByte(data, ')')
	if i < 0 || i+2 >= len(data) {
		return 0, fmt.Errorf("%s/stat has no state: %q", dir, data)
	}
	return data[i+2], nil
}

// statusField returns a field of the status file in dir.
func statusField(dir, name string) (string, error) {
	data, err := os.ReadFile(dir + "/status")
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(data)) {
		if v, ok := strings.CutPrefix(line, name+":"); ok {
			return strings.TrimSpace(v), nil
		}
	}
	return "", fmt.Errorf("%s/status has no %s", dir, name)
}

// tracer returns the PID of the process that is tracing a thread, or 0 if the thread is not traced.
func tracer(dir string) (int, error) {
	v, err := statusField(dir, "TracerPid")
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(v)
}
