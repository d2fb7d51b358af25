package doctor

import (
	"os"
	"path/filepath"
	"syscall"
)

// inspectDisks returns the usage of each file system that holds a part of the data directory dir.
func inspectDisks(dir string) (disks []Disk) {
	seen := map[uint64]bool{}
	for _, path := range []string{dir, filepath.Join(dir, "raft")} {
		var st syscall.Stat_t
		if err := syscall.Stat(path, &st); err == nil && seen[st.Dev] || err != nil && path != dir {
			continue
		}
		seen[st.Dev] = true
		disks = append(disks, inspectDisk(path))
	}
	return disks
}

func inspectDisk(path string) Disk {
	var st syscall.Statfs_t
	if err := syscall.Statfs(path, &st); err != nil {
		return Disk{Path: path, Error: err.Error()}
	}
	unit := uint64(st.Bsize)
	return Disk{Path: path, Free: st.Bavail * unit, Size: st.Blocks * unit, InodesFree: st.Ffree, Inodes: st.Files}
}

// countOpenFiles returns the number of files that this process has open, and the number that it may
// open.
func countOpenFiles() (open int, limit uint64) {
	if entries, err := os.ReadDir("/proc/self/fd"); err == nil {
		open = len(entries) - 1 // Do not count the descriptor of the directory itself.
	}
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err == nil {
		limit = uint64(r.Cur)
	}
	return open, limit
}
