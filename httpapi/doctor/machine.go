package doctor

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// The disk test makes syncWrites writes of syncBytes each, and stops early after syncTimeout.
	syncWrites = 10
	syncBytes  = 4096
	syncTime   = 2 * time.Second
	// maxModes limits the number of paths in Machine.Modes.
	maxModes = 20
)

// InspectMachine measures the host of the node with the given data directory. It writes a temporary
// file there. Errors are recorded in the result.
func Examine(ctx context.Context, folder string) Machine {
	m := Machine{Folder: folder, Sync: measureSync(ctx, folder), Modes: modes(folder)}
	seen := map[uint64]bool{}
	for _, path := range []string{folder, filepath.Join(folder, "raft")} {
		var st syscall.Stat_t
		if err := syscall.Stat(path, &st); err == nil && seen[st.Dev] || err != nil && path != folder {
			continue
		}
		seen[st.Dev] = true
		m.Disks = append(m.Disks, disk(path))
	}
	m.OpenFiles, m.FilesLimit = openFiles()
	return m
}

func disk(path string) Disk {
	var st syscall.Statfs_t
	if err := syscall.Statfs(path, &st); err != nil {
		return Disk{Path: path, Error: err.Error()}
	}
	unit := uint64(st.Bsize)
	return Disk{Path: path, Free: st.Bavail * unit, Size: st.Blocks * unit, InodesFree: st.Ffree, Inodes: st.Files}
}

// measureSync times synced writes to a temporary file.
func measureSync(ctx context.Context, folder string) Sync {
	f, err := os.CreateTemp(folder, ".doctor-*")
	if err != nil {
		return Sync{Error: err.Error()}
	}
	defer os.Remove(f.Name())
	defer f.Close()
	var took []time.Duration
	began := time.Now()
	for len(took) < syncWrites && time.Since(began) < syncTime && ctx.Err() == nil {
		start := time.Now()
		if _, err := f.Write(make([]byte, syncBytes)); err != nil {
			return Sync{Error: err.Error()}
		}
		if err := f.Sync(); err != nil {
			return Sync{Error: err.Error()}
		}
		took = append(took, time.Since(start))
	}
	if len(took) == 0 {
		return Sync{Error: "timed out before the first write"}
	}
	slices.Sort(took)
	return Sync{Median: took[len(took)/2].Seconds(), Worst: took[len(took)-1].Seconds(), Writes: len(took)}
}

// findLooseModes returns the paths below dir that other users can access. It skips configuration
// files and templates, which belong to the operator.
func modes(folder string) []Mode {
	var out []Mode
	_ = filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
		if err != nil || len(out) >= maxModes {
			return nil
		}
		info, err := d.Info()
		if err != nil || !d.IsDir() && !info.Mode().IsRegular() || slices.Contains([]string{".yml", ".yaml", ".tmpl"}, filepath.Ext(path)) {
			return nil
		}
		if perm := info.Mode().Perm(); perm&0o077 != 0 {
			want := "0600"
			if d.IsDir() {
				want = "0700"
			}
			out = append(out, Mode{Path: path, Mode: fmt.Sprintf("%04o", perm), Want: want})
		}
		return nil
	})
	return out
}

// countOpenFiles returns the number of files that this process has open, and its limit.
func openFiles() (open int, limit uint64) {
	if entries, err := os.ReadDir("/proc/self/fd"); err == nil {
		open = len(entries) - 1 // Do not count the descriptor of the directory itself.
	}
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err == nil {
		limit = uint64(r.Cur)
	}
	return open, limit
}

// Thresholds of the machine checks.
const (
	gib = 1 << 30
	// Free space is compared with an absolute size and with a fraction of the disk; see
	// checkDiskSpace.
	diskFail, diskFailPart = gib / 8, 0.02
	diskWarn, diskWarnPart = 20 * gib, 0.10
	inodesPart             = 0.05
	// syncSlow delays notifications noticeably, and syncBad is too slow for a cluster.
	syncSlow, syncBad = 50 * time.Millisecond, 500 * time.Millisecond
	// An alert storm may exhaust a limit of open files below filesLow.
	filesLow  = 4096
	filesPart = 0.8
)

// DiagnoseMachine runs the checks that do not need a running node.
func DiagnoseMachine(name string, m *Machine) []Check {
	var f found
	machine(&f, name, m)
	return f
}

func machine(f *found, name string, m *Machine) {
	for i := range m.Disks {
		space(f, name, &m.Disks[i])
	}
	speed(f, name, m)
	if len(m.Modes) > 0 {
		var fixes []string
		for _, one := range m.Modes[:min(len(m.Modes), 3)] {
			fixes = append(fixes, "chmod "+one.Want+" "+one.Path)
		}
		f.warn(CheckModes, name, fmt.Sprintf("other users can access %d files or directories, such as %s (%s)", len(m.Modes), m.Modes[0].Path, m.Modes[0].Mode),
			"run `"+strings.Join(fixes, " && ")+"`; they may contain secrets")
	} else if m.Folder != "" && m.Sync.Error == "" {
		f.ok(CheckModes, name, "no other user can read "+m.Folder)
	}
	switch {
	case m.FilesLimit == 0:
	case m.FilesLimit < filesLow:
		f.warn(CheckFiles, name, fmt.Sprintf("the process may open only %d files, which an alert storm can exhaust", m.FilesLimit), "set LimitNOFILE=65536 in the unit, or run `ulimit -n 65536` before starting the node")
	case float64(m.OpenFiles) > filesPart*float64(m.FilesLimit):
		f.fail(CheckFiles, name, fmt.Sprintf("the process has %d of %d files open", m.OpenFiles, m.FilesLimit), "set LimitNOFILE=65536 in the unit, and run `ss -tp` to find the open connections")
	default:
		f.ok(CheckFiles, name, fmt.Sprintf("%d of %d", m.OpenFiles, m.FilesLimit))
	}
}

func space(f *found, name string, d *Disk) {
	if d.Error != "" {
		f.fail(CheckDisk, name, d.Path+": "+d.Error, "check that the data directory exists and its disk is mounted")
		return
	}
	part := 1.0
	if d.Size > 0 {
		part = float64(d.Free) / float64(d.Size)
	}
	text := fmt.Sprintf("%s of %s are free in %s", bytes(d.Free), bytes(d.Size), d.Path)
	const fix = "free up space: `du -xh --max-depth=2 / | sort -h | tail`; a node whose disk is full leaves Raft but keeps notifying"
	switch {
	case d.Free < diskFail || part < diskFailPart && d.Free < diskWarn:
		f.fail(CheckDisk, name, text, fix)
	case part < diskWarnPart && d.Free < diskWarn:
		f.warn(CheckDisk, name, text, fix)
	case d.Inodes > 0 && float64(d.InodesFree) < inodesPart*float64(d.Inodes):
		f.warn(CheckDisk, name, fmt.Sprintf("%d of %d inodes are free in %s", d.InodesFree, d.Inodes, d.Path), "remove small files: `du --inodes -x --max-depth=2 / | sort -n | tail`")
	default:
		f.ok(CheckDisk, name, text)
	}
}

func speed(f *found, name string, m *Machine) {
	s := &m.Sync
	if s.Error != "" {
		f.fail(CheckSync, name, "a file could not be written and synced in "+m.Folder+": "+s.Error, "check that the directory exists, is writable by this user, and is not on a full or read-only disk")
		return
	}
	if s.Writes == 0 {
		return
	}
	median := time.Duration(s.Median * float64(time.Second))
	text := fmt.Sprintf("a synced write to %s takes %v (worst of %d: %v)", m.Folder, median.Round(time.Microsecond), s.Writes, time.Duration(s.Worst*float64(time.Second)).Round(time.Microsecond))
	const fix = "put the data directory on a local SSD, and check for other writers: `iostat -x 1`"
	switch {
	case median > syncBad:
		f.fail(CheckSync, name, text, fix)
	case median > syncSlow:
		f.warn(CheckSync, name, text, fix)
	default:
		f.ok(CheckSync, name, text)
	}
}

// checkApplyLatency reports slow writes that the node has measured in normal operation.
func applying(f *found, n *Facts) {
	if took := time.Duration(n.Applying * float64(time.Second)); took > syncBad {
		f.warn(CheckSync, n.label(), fmt.Sprintf("since the node started, 1%% of writes took %v or more to reach the disk", took.Round(time.Millisecond)),
			"put the data directory on a local SSD, and check for other writers: `iostat -x 1`")
	}
}

// formatBytes formats n in MiB or GiB.
func bytes(n uint64) string {
	switch {
	case n >= 10*gib:
		return fmt.Sprintf("%d GiB", n/gib)
	case n >= gib:
		return fmt.Sprintf("%.1f GiB", float64(n)/gib)
	default:
		return fmt.Sprintf("%d MiB", n>>20)
	}
}

// LocalFile is a file that the configuration refers to and that each node reads from its own disk,
// such as a password file.
type LocalFile struct {
	Path string `json:"path"`
	// Name identifies the file across nodes, whose configuration directories may differ.
	Name string `json:"name"`
	// Digest is equal on two nodes if their files have the same content and Facts.Round is equal.
	// It is empty if the content may differ between nodes, or if Error is set.
	Mark  string `json:"digest,omitempty"`
	Error string `json:"error,omitempty"`
}

// checkLocalFiles reports local files that are unreadable or differ between nodes.
func localFiles(f *found, nodes []*Facts) {
	type place struct{ round, name string }
	files := map[place]*copies{}
	for _, n := range nodes {
		for _, file := range n.Files {
			if file.Error != "" {
				f.fail(CheckLocalFiles, n.label(), "the node cannot read a file that the configuration refers to: "+file.Error, "create the file, and make it readable by the user that runs Tocsin")
			}
			if file.Mark == "" {
				continue
			}
			p := place{n.Round, file.Name}
			if files[p] == nil {
				files[p] = &copies{path: file.Path, nodes: map[string][]string{}}
			}
			files[p].nodes[file.Mark] = append(files[p].nodes[file.Mark], n.label())
		}
	}
	var differ []string
	for _, c := range files {
		if len(c.nodes) > 1 {
			differ = append(differ, c.String())
		}
	}
	slices.Sort(differ)
	for _, text := range slices.Compact(differ) {
		f.warn(CheckLocalFiles, "", text, "copy the right file to all nodes; it is read for each notification, so no reload is needed")
	}
	if len(files) > 0 {
		f.unlessSaidAnywhere(CheckLocalFiles, "all nodes have the same files")
	}
}

// fileCopies groups the nodes that have a file by its digest.
type copies struct {
	path  string
	nodes map[string][]string
}

func (c *copies) String() string {
	var groups []string
	for _, names := range c.nodes {
		groups = append(groups, strings.Join(names, " and "))
	}
	slices.Sort(groups)
	return fmt.Sprintf("%s has one content on %s", c.path, strings.Join(groups, ", another on "))
}
