//go:build linux

package fault

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Pause stops a process, like a stalled virtual machine, and waits until none of its threads runs.
// A thread in uninterruptible sleep counts as stopped. The kernel keeps serving the process's
// sockets.
func Pause(pid int) error {
	if err := signal(pid, unix.SIGSTOP); err != nil {
		return err
	}
	return awaitAllThreads(pid, "stopped", func(dir string) (bool, error) {
		s, err := threadState(dir)
		return slices.Contains([]byte("TtDZX"), s), err
	})
}

// Resume continues a stopped process. It has no effect on a running process.
func Resume(pid int) error { return signal(pid, unix.SIGCONT) }

// Kill kills a process and waits for it to exit. It fails if the process still exists after 10 s,
// for example because it is blocked on a frozen disk. It is not an error if the process has already
// exited.
func Kill(pid int) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return unsupported(fmt.Sprintf("open process %d", pid), err)
	}
	defer unix.Close(fd)
	if err := unix.PidfdSendSignal(fd, unix.SIGKILL, nil, 0); err != nil && !errors.Is(err, unix.ESRCH) {
		return unsupported(fmt.Sprintf("kill process %d", pid), err)
	}
	for deadline := time.Now().Add(waitTimeout); ; {
		remaining := max(0, time.Until(deadline))
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(remaining.Milliseconds()))
		switch {
		case n > 0:
			return nil
		case err != nil && !errors.Is(err, unix.EINTR):
			return fmt.Errorf("wait for the end of process %d: %w", pid, err)
		case remaining == 0:
			return fmt.Errorf("process %d still exists %v after SIGKILL", pid, waitTimeout)
		}
	}
}

func signal(pid int, sig unix.Signal) error {
	switch err := unix.Kill(pid, sig); {
	case errors.Is(err, unix.EPERM):
		return unsupported(fmt.Sprintf("send %v to process %d", sig, pid), err)
	case err != nil:
		return fmt.Errorf("send %v to process %d: %w", sig, pid, err)
	}
	return nil
}
