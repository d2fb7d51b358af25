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
	// syncWrites of syncBytes are what is measured of a disk, for syncTime at
	// most.
	syncWrites = 10
	syncBytes  = 4096
	syncTime   = 2 * time.Second
	// maxModes bounds the files that are named.
	maxModes = 20
)

// Examine looks at the machine of the node with that data folder. Whatever
// cannot be looked at says so in its place.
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

// measureSync writes and syncs a temporary file.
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
		return Sync{Error: "there was no time to measure"}
	}
	slices.Sort(took)
	return Sync{Median: took[len(took)/2].Seconds(), Worst: took[len(took)-1].Seconds(), Writes: len(took)}
}

// modes are the files and folders below folder that others may read or write. A
// configuration that an operator keeps there is the operator's.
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

// openFiles are those of this process, and how many it may have.
func openFiles() (open int, limit uint64) {
	if entries, err := os.ReadDir("/proc/self/fd"); err == nil {
		open = len(entries) - 1 // the folder itself
	}
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err == nil {
		limit = uint64(r.Cur)
	}
	return open, limit
}

// The bounds of what a machine must have.
const (
	gib = 1 << 30
	// A disk is too full below both of a pair.
	diskFail, diskFailPart = gib / 8, 0.02
	diskWarn, diskWarnPart = 20 * gib, 0.10
	inodesPart             = 0.05
	// syncSlow is noticed in the time that a page takes, syncBad is too slow
	// for a cluster.
	syncSlow, syncBad = 50 * time.Millisecond, 500 * time.Millisecond
	// filesLow is a limit of open files that a storm may reach.
	filesLow  = 4096
	filesPart = 0.8
)

// DiagnoseMachine judges a machine whose node does not run.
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
		f.warn(CheckModes, name, fmt.Sprintf("others on the machine may get at %d files or folders, such as %s (%s)", len(m.Modes), m.Modes[0].Path, m.Modes[0].Mode),
			"`"+strings.Join(fixes, " && ")+"`: there may be secrets in them")
	} else if m.Folder != "" && m.Sync.Error == "" {
		f.ok(CheckModes, name, "nobody else may read "+m.Folder)
	}
	switch {
	case m.FilesLimit == 0:
	case m.FilesLimit < filesLow:
		f.warn(CheckFiles, name, fmt.Sprintf("the process may open %d files, which a storm of alerts may need", m.FilesLimit), "LimitNOFILE=65536 in the unit, or `ulimit -n 65536` before it is started")
	case float64(m.OpenFiles) > filesPart*float64(m.FilesLimit):
		f.fail(CheckFiles, name, fmt.Sprintf("the process has %d of %d files open", m.OpenFiles, m.FilesLimit), "LimitNOFILE=65536 in the unit, and see with `ss -tp` who keeps so many connections")
	default:
		f.ok(CheckFiles, name, fmt.Sprintf("%d of %d", m.OpenFiles, m.FilesLimit))
	}
}

func space(f *found, name string, d *Disk) {
	if d.Error != "" {
		f.fail(CheckDisk, name, d.Path+": "+d.Error, "see that the data folder is there and its disk is mounted")
		return
	}
	part := 1.0
	if d.Size > 0 {
		part = float64(d.Free) / float64(d.Size)
	}
	text := fmt.Sprintf("%s of %s are free below %s", bytes(d.Free), bytes(d.Size), d.Path)
	const fix = "free some: `du -xh --max-depth=2 / | sort -h | tail`; a node whose disk is full leaves the cluster, and pages on"
	switch {
	case d.Free < diskFail || part < diskFailPart && d.Free < diskWarn:
		f.fail(CheckDisk, name, text, fix)
	case part < diskWarnPart && d.Free < diskWarn:
		f.warn(CheckDisk, name, text, fix)
	case d.Inodes > 0 && float64(d.InodesFree) < inodesPart*float64(d.Inodes):
		f.warn(CheckDisk, name, fmt.Sprintf("%d of %d inodes are free below %s", d.InodesFree, d.Inodes, d.Path), "remove small files: `du --inodes -x --max-depth=2 / | sort -n | tail`")
	default:
		f.ok(CheckDisk, name, text)
	}
}

func speed(f *found, name string, m *Machine) {
	s := &m.Sync
	if s.Error != "" {
		f.fail(CheckSync, name, "a file could not be written and synced in "+m.Folder+": "+s.Error, "see that the folder is there, writable by the user that runs this, and its disk not full or read-only")
		return
	}
	if s.Writes == 0 {
		return
	}
	median := time.Duration(s.Median * float64(time.Second))
	text := fmt.Sprintf("a synced write to %s takes %v (worst of %d: %v)", m.Folder, median.Round(time.Microsecond), s.Writes, time.Duration(s.Worst*float64(time.Second)).Round(time.Microsecond))
	const fix = "put the data folder on a local SSD, and look for what else writes to it: `iostat -x 1`"
	switch {
	case median > syncBad:
		f.fail(CheckSync, name, text, fix)
	case median > syncSlow:
		f.warn(CheckSync, name, text, fix)
	default:
		f.ok(CheckSync, name, text)
	}
}

// applying judges what the node itself measured of its disk.
func applying(f *found, n *Facts) {
	if took := time.Duration(n.Applying * float64(time.Second)); took > syncBad {
		f.warn(CheckSync, n.label(), fmt.Sprintf("one change of a hundred took %v or more to be on disk since the node was started", took.Round(time.Millisecond)),
			"put the data folder on a local SSD, and look for what else writes to it: `iostat -x 1`")
	}
}

// bytes is a number of bytes for people.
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

// LocalFile is a file that the configuration names and that each node has of its own,
// such as one with a password.
type LocalFile struct {
	Path string `json:"path"`
	// Name is the same on all nodes, whatever folder their configuration is in.
	Name string `json:"name"`
	// Mark is equal on two nodes of the same round if the file says the same there.
	// It is empty if each node may have another, or if there is an Error.
	Mark  string `json:"mark,omitempty"`
	Error string `json:"error,omitempty"`
}

// localFiles judges whether all nodes have the same files.
func localFiles(f *found, nodes []*Facts) {
	type place struct{ round, name string }
	files := map[place]*copies{}
	for _, n := range nodes {
		for _, file := range n.Files {
			if file.Error != "" {
				f.fail(CheckLocalFiles, n.label(), "it cannot read a file that the configuration names: "+file.Error, "put the file there, readable by the user that tocsin runs as")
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
		f.warn(CheckLocalFiles, "", text, "copy the right file to all nodes; it is read for each message, so nothing has to be reloaded")
	}
	if len(files) > 0 {
		f.unlessSaidAnywhere(CheckLocalFiles, "all nodes have the same")
	}
}

// copies are the nodes that have a file, by what it says there.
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
