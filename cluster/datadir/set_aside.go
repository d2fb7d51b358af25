package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// AlertsFile holds the node's saved alerts.
const AlertsFile = "alerts.wal"

// RestoredFile names the backup from which `tocsin install` has bootstrapped the directory.
const RestoredFile = "restored-from"

// ownFiles are all the files that belong to a node. Backups don't, and a volume may hold other files too.
var ownFiles = slices.Concat([]string{RestoredFile, JoinFile, LocalFile, AlertsFile}, clusterFiles)

// HasData reports whether dir holds any file of a node.
func HasData(dir string) bool {
	return slices.ContainsFunc(ownFiles, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	})
}

// SetAside moves a stopped node's data into a new subdirectory, which works on a mount point too. It returns the
// subdirectory, or "" if there is no data. Nothing ever deletes the subdirectory. It fails with store.ErrLocked
// if the node is running.
func SetAside(dir string, now time.Time) (keptIn string, err error) {
	if _, err := FinishReplace(dir); err != nil || !HasData(dir) {
		return "", err
	}
	if err := CheckStopped(dir); err != nil {
		return "", err
	}
	keptIn, err = os.MkdirTemp(dir, "old-data-"+now.UTC().Format("20060102T150405Z")+"-")
	if err != nil {
		return "", err
	}
	if err := moveFiles(ownFiles, dir, keptIn); err != nil {
		return "", errors.Join(fmt.Errorf("move the data in %s aside: %w", dir, err), moveBack(dir, keptIn))
	}
	return keptIn, nil
}

// StartOver gives a stopped node the files that build creates in an empty directory. Once they are complete, it
// sets the old data aside, and returns the result of SetAside.
func StartOver(dir string, now time.Time, build func(newDir string) error) (keptIn string, err error) {
	if _, err := FinishReplace(dir); err != nil {
		return "", err
	}
	if err := CheckStopped(dir); err != nil {
		return "", err
	}
	err = Replace(dir, "before-restore-", now, func(newDir, _ string) error {
		if err := build(newDir); err != nil {
			return err
		}
		keptIn, err = SetAside(dir, now)
		return err
	})
	if err == nil {
		_, err = FinishReplace(dir)
	}
	if err != nil && keptIn != "" {
		err = fmt.Errorf("%w; the previous data is in %s", err, keptIn)
	}
	return keptIn, err
}

// PutBack reverts a StartOver that returned keptIn. It deletes the new data.
func PutBack(dir, keptIn string) error {
	if err := CheckStopped(dir); err != nil {
		return err
	}
	for _, name := range ownFiles {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	if keptIn == "" {
		return nil
	}
	return moveBack(dir, keptIn)
}

func moveBack(dir, keptIn string) error {
	if err := moveFiles(ownFiles, keptIn, dir); err != nil {
		return err
	}
	return os.Remove(keptIn)
}
