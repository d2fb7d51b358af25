package app

import (
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
)

// A node with less than one core allows sendsPerCore concurrent sends for each core, but at least
// minSends. With more, leases would expire while their sends wait for the CPU.
const (
	sendsPerCore = 320
	minSends     = 8
)

// adaptToCPULimit prepares the process for a CPU limit of less than one core. It returns the value
// for dispatcher.Options.MaxSends, which is 0 without such a limit. root is the root file system.
func adaptToCPULimit(root fs.FS, logger *slog.Logger) (maxSends int) {
	cores := readCPULimit(root)
	if cores >= 1 {
		return 0
	}
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1) // Go would use two threads, which use up the quota sooner
	}
	maxSends = max(minSends, int(sendsPerCore*cores))
	logger.Info("CPU limit is below one core; sending fewer notifications at a time", "cores", cores, "send_slots", maxSends)
	return maxSends
}

// readCPULimit returns the lowest CPU limit of the process's cgroup and its ancestors, in cores. It
// returns infinity if it finds none.
//
// The Go runtime and automaxprocs also read the limit, but only to set GOMAXPROCS. Both ignore the
// ancestors, such as a systemd slice.
func readCPULimit(root fs.FS) float64 {
	cores := math.Inf(1)
	for line := range strings.Lines(readOrEmpty(root, "proc/self/cgroup")) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		// The last ancestor also covers a container that has its own cgroup mounted as the root.
		for _, dir := range withAncestors(group) {
			cores = min(cores, readCgroupLimit(root, controllers, dir))
		}
	}
	return cores
}

// withAncestors returns a cgroup's path, followed by those of its ancestors up to "/".
func withAncestors(group string) []string {
	var dirs []string
	for dir := path.Join("/", group); dir != "/"; dir = path.Dir(dir) {
		dirs = append(dirs, dir)
	}
	return append(dirs, "/")
}

// readCgroupLimit returns the CPU limit of one cgroup in cores, or infinity. controllers names the
// cgroup's hierarchy, as in /proc/self/cgroup.
func readCgroupLimit(root fs.FS, controllers, group string) float64 {
	var text string
	switch {
	case controllers == "": // version 2
		text = readOrEmpty(root, path.Join("sys/fs/cgroup", group, "cpu.max"))
	case slices.Contains(strings.Split(controllers, ","), "cpu"): // version 1
		dir := path.Join("sys/fs/cgroup/cpu", group)
		text = readOrEmpty(root, dir+"/cpu.cfs_quota_us") + " " + readOrEmpty(root, dir+"/cpu.cfs_period_us")
	}
	var quota, period int64
	if _, err := fmt.Sscan(text, &quota, &period); err != nil || quota <= 0 || period <= 0 {
		return math.Inf(1) // an unlimited quota is "max" or -1
	}
	return float64(quota) / float64(period)
}

// readOrEmpty returns the contents of a file, or "" if it cannot be read.
func readOrEmpty(root fs.FS, name string) string {
	b, _ := fs.ReadFile(root, name)
	return string(b)
}
