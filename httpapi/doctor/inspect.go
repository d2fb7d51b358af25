package doctor

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// The disk test makes syncWrites writes of syncBytes each, and stops early after syncTimeout.
	syncWrites  = 10
	syncBytes   = 4096
	syncTimeout = 2 * time.Second
	// maxModes limits the number of paths in Machine.Modes.
	maxModes = 20
)

// InspectMachine examines the disks, permissions and open files of this node, whose data directory
// is dir. It writes a temporary file there to measure the disk. Errors are recorded in the result.
func InspectMachine(ctx context.Context, dir string) Machine {
	m := Machine{DataDir: dir, Sync: measureSync(ctx, dir), Modes: findLooseModes(dir), Disks: inspectDisks(dir)}
	m.OpenFiles, m.FilesLimit = countOpenFiles()
	return m
}

// measureSync times synced writes to a temporary file.
func measureSync(ctx context.Context, dir string) SyncLatency {
	f, err := os.CreateTemp(dir, ".doctor-*")
	if err != nil {
		return SyncLatency{Error: err.Error()}
	}
	defer os.Remove(f.Name())
	defer f.Close()
	var took []time.Duration
	began := time.Now()
	for len(took) < syncWrites && time.Since(began) < syncTimeout && ctx.Err() == nil {
		start := time.Now()
		if _, err := f.Write(make([]byte, syncBytes)); err != nil {
			return SyncLatency{Error: err.Error()}
		}
		if err := f.Sync(); err != nil {
			return SyncLatency{Error: err.Error()}
		}
		took = append(took, time.Since(start))
	}
	if len(took) == 0 {
		return SyncLatency{Error: "timed out before the first write"}
	}
	slices.Sort(took)
	return SyncLatency{Median: took[len(took)/2].Seconds(), Worst: took[len(took)-1].Seconds(), Writes: len(took)}
}

// findLooseModes returns the paths below dir that other users can access. It skips configuration files and
// templates, which belong to the operator, and Alertmanager's files, which Alertmanager must be able to read.
func findLooseModes(dir string) []FileMode {
	// Kubernetes sets the mode of a volume's root, and the pod's user cannot change it.
	inPod := os.Getenv("KUBERNETES_SERVICE_HOST") != ""
	var out []FileMode
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || len(out) >= maxModes || slices.Contains([]string{"silences", "nflog"}, strings.TrimSuffix(d.Name(), ".outdated")) {
			return nil
		}
		info, err := d.Info()
		if err != nil || !d.IsDir() && !info.Mode().IsRegular() || slices.Contains([]string{".yml", ".yaml", ".tmpl"}, filepath.Ext(path)) {
			return nil
		}
		// A container's volume gets the mode 0775 from its image. That exposes none of the files in it.
		if path == dir && (inPod || info.Mode()&0o002 == 0) {
			return nil
		}
		if perm := info.Mode().Perm(); perm&0o077 != 0 {
			want := "0600"
			if d.IsDir() {
				want = "0700"
			}
			out = append(out, FileMode{Path: path, Mode: fmt.Sprintf("%04o", perm), Want: want})
		}
		return nil
	})
	return out
}
