package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"tocsin/store/atomicfile"
)

// An interrupted automatic recovery is undone rather than resumed. The node may have been down for
// long enough for its cluster to regain a quorum, and completing the recovery would then fence a
// healthy cluster.

const (
	// unfinishedFile exists while an automatic recovery changes the data directory. It holds the name
	// of the complete backup.
	unfinishedFile        = "unfinished-recovery"
	automaticBackupPrefix = "before-auto-recovery-"
	maxAutomaticBackups   = 2
)

// rewrite runs a function that calls backUp and then changes the data directory. If d.Automatic is
// set, either all of its changes take effect or none.
func (d DataDir) rewrite(change func() (Result, error)) (result Result, err error) {
	if _, err = d.RollBack(); err == nil {
		result, err = change()
	}
	if err == nil && d.exists(unfinishedFile) {
		err = d.markFinished()
	}
	if err != nil {
		_, rollBackErr := d.RollBack()
		return result, fmt.Errorf("recover %s: %w", d.Path, errors.Join(err, rollBackErr))
	}
	return result, nil
}

func (d DataDir) markFinished() error {
	if err := atomicfile.SyncDir(d.Path); err != nil {
		return err
	}
	return errors.Join(os.Remove(filepath.Join(d.Path, unfinishedFile)), atomicfile.SyncDir(d.Path))
}

// RollBack undoes an interrupted automatic recovery, and reports whether there was one. It must be
// called before the node's files are opened, and may be repeated after an interruption.
func (d DataDir) RollBack() (bool, error) {
	if !d.exists(unfinishedFile) {
		return false, nil
	}
	if err := d.restoreBackup(); err != nil {
		return true, fmt.Errorf("undo the interrupted recovery of %s: %w", d.Path, err)
	}
	return true, nil
}

// restoreBackup moves the files back instead of copying them, so that it works on a full disk.
func (d DataDir) restoreBackup() error {
	name, err := os.ReadFile(filepath.Join(d.Path, unfinishedFile))
	if err != nil {
		return err
	}
	backup := string(name)
	if !strings.HasPrefix(backup, automaticBackupPrefix) || filepath.Base(backup) != backup {
		return fmt.Errorf("%s does not name a backup; start the node with an empty data directory", unfinishedFile)
	}
	for _, file := range rewrittenFiles {
		if !d.exists(filepath.Join(backup, file)) {
			continue // an earlier attempt has moved it
		}
		if err := os.RemoveAll(filepath.Join(d.Path, file)); err != nil {
			return err
		}
		if err := os.Rename(filepath.Join(d.Path, backup, file), filepath.Join(d.Path, file)); err != nil {
			return err
		}
	}
	if err := os.Remove(filepath.Join(d.Path, backup)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.markFinished()
}

// pruneBackups deletes the oldest backups with the given prefix, to make room for one more within
// maxAutomaticBackups.
func (d DataDir) pruneBackups(prefix string) error {
	const keep = maxAutomaticBackups - 1
	entries, err := os.ReadDir(d.Path) // sorted by name, and therefore by time
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !strings.HasPrefix(e.Name(), prefix) })
	for _, e := range entries[:max(0, len(entries)-keep)] {
		err = errors.Join(err, os.RemoveAll(filepath.Join(d.Path, e.Name())))
	}
	return err
}
