package doctor

import (
	"fmt"
	"strings"
	"time"

	"tocsin/fsm/model"
)

// Thresholds of the machine checks.
const (
	gib = 1 << 30
	// Free space is compared with an absolute size and with a fraction of the disk; see
	// checkDiskSpace.
	diskFailBytes, diskFailFraction = gib / 8, 0.02
	diskWarnBytes, diskWarnFraction = 20 * gib, 0.10
	minFreeInodesFraction           = 0.05
	// An fsync that takes longer than syncWarnLatency delays notifications noticeably. Above
	// syncFailLatency, the disk is too slow for a cluster.
	syncWarnLatency, syncFailLatency = 50 * time.Millisecond, 500 * time.Millisecond
	// A process that may open fewer than minFilesLimit files can run out of them in an alert storm.
	minFilesLimit        = 4096
	maxOpenFilesFraction = 0.8
)

// DiagnoseMachine runs the checks that do not need a running node.
func DiagnoseMachine(name string, m *Machine) []Check {
	var rep report
	checkMachine(&rep, name, m)
	return rep
}

func checkMachine(rep *report, name string, m *Machine) {
	for i := range m.Disks {
		checkDiskSpace(rep, name, &m.Disks[i])
	}
	checkDiskSpeed(rep, name, m)
	for _, unit := range m.Alertmanagers {
		rep.warn(CheckServices, name, unit+" is enabled, so Alertmanager can take the ports while the node is stopped",
			"run `systemctl disable --now "+model.ShellQuote(unit)+"`, and remove it from your configuration management")
	}
	if len(m.Modes) > 0 {
		var fixes []string
		for _, mode := range m.Modes[:min(len(m.Modes), 3)] {
			fixes = append(fixes, "chmod "+mode.Want+" "+model.ShellQuote(mode.Path))
		}
		rep.warn(CheckModes, name, fmt.Sprintf("other users can access %s, such as %s (%s)",
			count(len(m.Modes), "file or directory", "files or directories"), m.Modes[0].Path, m.Modes[0].Mode),
			"run `"+strings.Join(fixes, " && ")+"`; they may contain secrets")
	} else if m.DataDir != "" && m.Sync.Error == "" {
		rep.ok(CheckModes, name, "no other user can read the node's files in "+m.DataDir)
	}
	switch {
	case m.FilesLimit == 0:
	case m.FilesLimit < minFilesLimit:
		rep.warn(CheckOpenFiles, name, fmt.Sprintf("the process may open only %d files, which an alert storm can exhaust", m.FilesLimit),
			"set LimitNOFILE=65536 in the unit, or run `ulimit -n 65536` before starting the node")
	case float64(m.OpenFiles) > maxOpenFilesFraction*float64(m.FilesLimit):
		rep.fail(CheckOpenFiles, name, fmt.Sprintf("the process has %d of %d files open", m.OpenFiles, m.FilesLimit),
			"set LimitNOFILE=65536 in the unit, and run `ss -tp` to find the open connections")
	default:
		rep.ok(CheckOpenFiles, name, fmt.Sprintf("%d of %d", m.OpenFiles, m.FilesLimit))
	}
}

func checkDiskSpace(rep *report, name string, d *Disk) {
	if d.Error != "" {
		rep.fail(CheckDisk, name, d.Path+": "+d.Error, "check that the data directory exists and its disk is mounted")
		return
	}
	freeFraction := 1.0
	if d.Size > 0 {
		freeFraction = float64(d.Free) / float64(d.Size)
	}
	text := fmt.Sprintf("%s of %s are free in %s", formatBytes(d.Free), formatBytes(d.Size), d.Path)
	const fix = "free up space: `du -xh --max-depth=2 / | sort -h | tail`; a node whose disk is full leaves Raft but keeps notifying"
	switch {
	case d.Free < diskFailBytes || freeFraction < diskFailFraction && d.Free < diskWarnBytes:
		rep.fail(CheckDisk, name, text, fix)
	case freeFraction < diskWarnFraction && d.Free < diskWarnBytes:
		rep.warn(CheckDisk, name, text, fix)
	case d.Inodes > 0 && float64(d.InodesFree) < minFreeInodesFraction*float64(d.Inodes):
		rep.warn(CheckDisk, name, fmt.Sprintf("%d of %d inodes are free in %s", d.InodesFree, d.Inodes, d.Path),
			"remove small files: `du --inodes -x --max-depth=2 / | sort -n | tail`")
	default:
		rep.ok(CheckDisk, name, text)
	}
}

func checkDiskSpeed(rep *report, name string, m *Machine) {
	s := &m.Sync
	if s.Error != "" {
		rep.fail(CheckSync, name, "a file could not be written and synced in "+m.DataDir+": "+s.Error,
			"check that the directory exists, is writable by this user, and is not on a full or read-only disk")
		return
	}
	if s.Writes == 0 {
		return
	}
	median := time.Duration(s.Median * float64(time.Second))
	text := fmt.Sprintf("a synced write to %s takes %v (worst of %d: %v)",
		m.DataDir, median.Round(time.Microsecond), s.Writes, time.Duration(s.Worst*float64(time.Second)).Round(time.Microsecond))
	const fix = "put the data directory on a local SSD, and check for other writers: `iostat -x 1`"
	switch {
	case median > syncFailLatency:
		rep.fail(CheckSync, name, text, fix)
	case median > syncWarnLatency:
		rep.warn(CheckSync, name, text, fix)
	default:
		rep.ok(CheckSync, name, text)
	}
}

// checkPageGuard reports a node whose guard against hung volumes is off.
func checkPageGuard(rep *report, n *Facts) {
	if n.PageGuardError != "" {
		rep.warn(CheckPageGuard, n.name(),
			"a hung volume can stop the node's notifications, because it cannot check for cached pages: "+n.PageGuardError,
			"allow the system call mincore, as with SystemCallFilter=mincore in the unit; until then, don't let nodes share storage")
	}
}

// checkApplyLatency reports slow writes that the node has measured in normal operation.
func checkApplyLatency(rep *report, n *Facts) {
	if took := time.Duration(n.ApplyP99 * float64(time.Second)); took > syncFailLatency {
		rep.warn(CheckSync, n.name(), fmt.Sprintf("since the node started, 1%% of writes took %v or more to reach the disk",
			took.Round(time.Millisecond)),
			"put the data directory on a local SSD, and check for other writers: `iostat -x 1`")
	}
}

// formatBytes formats n in MiB or GiB.
func formatBytes(n uint64) string {
	switch {
	case n >= 10*gib:
		return fmt.Sprintf("%d GiB", n/gib)
	case n >= gib:
		return fmt.Sprintf("%.1f GiB", float64(n)/gib)
	default:
		return fmt.Sprintf("%d MiB", n>>20)
	}
}
