//go:build linux

package fault

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Volume is a FUSE mount that stands in for a network volume. Unlike a frozen Disk, it also blocks
// reads while it hangs. It is not safe for concurrent use.
type Volume struct {
	// Dir is the mount point.
	Dir string

	server *exec.Cmd
}

// MountVolume creates dir and mounts a volume on it, with the given options of bindfs. The files are
// stored next to dir.
func MountVolume(dir string, options ...string) (*Volume, error) {
	bindfs, err := lookTool("bindfs")
	if err != nil {
		return nil, err
	}
	if err := unix.Access("/dev/fuse", unix.W_OK); err != nil {
		return nil, unsupported("open /dev/fuse", err)
	}
	files := filepath.Clean(dir) + ".files"
	var plain unix.Stat_t
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.Mkdir(files, 0o700), unix.Stat(dir, &plain)); err != nil {
		return nil, fmt.Errorf("mount a volume: %w", err)
	}
	v := &Volume{Dir: dir, server: exec.Command(bindfs, slices.Concat([]string{"-f"}, options, []string{files, dir})...)}
	v.server.Stderr = os.Stderr
	v.server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // its death ends a hang
	if err := v.server.Start(); err != nil {
		return nil, fmt.Errorf("mount a volume: %w", err)
	}
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); time.Sleep(pollInterval) {
		var now unix.Stat_t
		if unix.Stat(dir, &now) == nil && now.Dev != plain.Dev {
			return v, nil
		}
	}
	return nil, errors.Join(fmt.Errorf("bindfs has not mounted %s after %v", dir, waitTimeout), v.Close())
}

// Hang blocks everything that is not in the kernel's cache, until Resume.
func (v *Volume) Hang() error { return Pause(v.server.Process.Pid) }

// Resume undoes Hang.
func (v *Volume) Resume() error { return Resume(v.server.Process.Pid) }

// DropPages evicts the pages of the volume that a process has mapped, as a lack of memory would. It
// works during a hang.
func (v *Volume) DropPages(pid int) error {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return fmt.Errorf("drop pages: %w", err)
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return unsupported(fmt.Sprintf("open process %d", pid), err)
	}
	defer unix.Close(fd)
	for line := range strings.Lines(string(maps)) {
		if !strings.Contains(line, v.Dir+"/") {
			continue
		}
		var start, end uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err != nil {
			return fmt.Errorf("drop pages: parse %q: %w", line, err)
		}
		iovec := [2]uintptr{start, end - start}
		if _, _, errno := unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(fd), uintptr(unsafe.Pointer(&iovec)), 1, unix.MADV_PAGEOUT, 0, 0); errno != 0 {
			return unsupported("drop pages", errno)
		}
	}
	return nil
}

// Close unmounts the volume. Operations that are still blocked then fail.
func (v *Volume) Close() error {
	_ = v.server.Process.Kill()
	_ = v.server.Wait() // reports the signal
	if err := unix.Unmount(v.Dir, unix.MNT_DETACH); err != nil {
		return fmt.Errorf("unmount a volume: %w", err)
	}
	return nil
}
