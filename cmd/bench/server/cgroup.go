package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

const cgroupRoot = "/sys/fs/cgroup"

// ErrNoCgroup means that a CPU limit could not be set. That usually needs root.
var ErrNoCgroup = errors.New("cannot create a cgroup with a CPU limit")

// newCgroup creates a cgroup with a CPU limit, and returns its directory, which the caller must
// remove. Like Kubernetes, it uses the kernel's default period of 100 ms.
func newCgroup(millicores int) (string, error) {
	parent, quotaFile := cgroupRoot, "cpu.max"
	if _, err := os.Stat(filepath.Join(cgroupRoot, "cgroup.controllers")); err != nil { // version 1
		parent = filepath.Join(cgroupRoot, "cpu")
		quotaFile = "cpu.cfs_quota_us"
	}
	dir, err := os.MkdirTemp(parent, "bench-")
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrNoCgroup, err)
	}
	microseconds := strconv.Itoa(millicores * 100)
	if err := os.WriteFile(filepath.Join(dir, quotaFile), []byte(microseconds), 0o600); err != nil {
		return "", errors.Join(fmt.Errorf("%w: %w", ErrNoCgroup, err), os.Remove(dir))
	}
	return dir, nil
}

// inCgroup returns a command that enters the cgroup and then becomes argv. Moving a running server
// would be too late, because it reads its limit when it starts.
func inCgroup(dir string, argv []string) []string {
	return append([]string{"/bin/sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, dir}, argv...)
}
