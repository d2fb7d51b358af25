package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"tocsin/store"
	"tocsin/store/atomicfile"
)

// Replace is the only procedure that changes which cluster a data directory belongs to. It never
// modifies the old files:
//
//  1. The new files are built in stagingDir/new.
//  2. Renaming stagingDir to NAME.pending commits the change.
//  3. FinishReplace moves the old files into NAME.pending, and renames new to incoming.
//  4. It moves the incoming files into place, and renames NAME.pending to NAME.
//
// Steps 3 and 4 can be repeated after a crash, and need no free space.
const (
	stagingDir    = ".staging"
	pendingSuffix = ".pending"
	newDir        = "new"
	incomingDir   = "incoming"
)

// maxKept limits the directories of old files that have the same prefix. The oldest are deleted.
const maxKept = 3

// clusterFiles belong to the old cluster, and always move aside. Any other file moves aside only if
// there is a new one.
var clusterFiles = []string{StateFile, RaftDir, CredentialsFile, IdentityFile}

// Replace builds new files for dir, and commits the node to them. They take effect with FinishReplace,
// so the node may still be running. The build function receives an empty directory, and the name of
// the subdirectory that will keep the old files. That name is the prefix followed by the time.
//
// After an error the node is unchanged, unless only the final sync failed.
func Replace(dir, prefix string, now time.Time, build func(newDir, keptIn string) error) error {
	if pending, _ := listDirs(dir, "", pendingSuffix); len(pending) > 0 {
		return fmt.Errorf("%s has yet to take effect; restart the node", filepath.Join(dir, pending[0]))
	}
	staging, keptIn := filepath.Join(dir, stagingDir), prefix+now.UTC().Format("20060102T150405.000Z")
	if err := errors.Join(os.RemoveAll(staging), pruneKept(dir, prefix)); err != nil {
		return err
	}
	defer os.RemoveAll(staging)
	files := filepath.Join(staging, newDir)
	if err := os.MkdirAll(files, 0o700); err != nil {
		return err
	}
	if err := build(files, keptIn); err != nil {
		return err
	}
	if err := errors.Join(atomicfile.SyncDir(files), atomicfile.SyncDir(staging)); err != nil {
		return err
	}
	return rename(staging, filepath.Join(dir, keptIn+pendingSuffix))
}

// FinishReplace completes a committed Replace, and returns the directory that holds the old files. It
// returns "" if there was nothing to do or nothing to keep. It must be called before the files in dir
// are opened, and fails with store.ErrLocked if the node is running.
func FinishReplace(dir string) (keptIn string, err error) {
	pending, err := listDirs(dir, "", pendingSuffix)
	if err != nil || len(pending) == 0 {
		return "", err
	}
	old := filepath.Join(dir, pending[0])
	if err := CheckStopped(dir); err != nil {
		return "", err
	}
	if err := swapFiles(dir, old); err != nil {
		return "", fmt.Errorf("replace the files in %s: %w", dir, err)
	}
	if os.Remove(old) == nil { // it is empty
		return "", nil
	}
	keptIn = strings.TrimSuffix(old, pendingSuffix)
	return keptIn, rename(old, keptIn)
}

// swapFiles performs steps 3 and 4.
func swapFiles(dir, old string) error {
	staged, incoming := filepath.Join(old, newDir), filepath.Join(old, incomingDir)
	names, err := listFiles(staged)
	if err == nil {
		if err = moveFiles(slices.Concat(clusterFiles, names), dir, old); err == nil {
			err = rename(staged, incoming)
		}
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		return err
	}
	names, err = listFiles(incoming)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err = errors.Join(err, moveFiles(names, incoming, dir)); err != nil {
		return err
	}
	return os.Remove(incoming)
}

// CheckStopped returns store.ErrLocked if another process has the state file open.
func CheckStopped(dir string) error {
	path := filepath.Join(dir, StateFile)
	if _, err := os.Lstat(path); err != nil {
		return nil
	}
	switch state, err := store.OpenState(path, store.Options{}); {
	case err == nil:
		return state.Close()
	case errors.Is(err, store.ErrLocked):
		return err
	default:
		return nil // a damaged file can be moved aside too
	}
}

// moveFiles durably moves those of the named files that exist.
func moveFiles(names []string, fromDir, toDir string) error {
	for _, name := range names {
		if err := os.Rename(filepath.Join(fromDir, name), filepath.Join(toDir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return errors.Join(atomicfile.SyncDir(toDir), atomicfile.SyncDir(fromDir))
}

// rename durably renames a file within its directory.
func rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(to))
}

// pruneKept deletes the oldest directories with the given prefix, to make room for one more.
func pruneKept(dir, prefix string) error {
	kept, err := listDirs(dir, prefix, "Z")
	for _, name := range kept[:max(0, len(kept)-(maxKept-1))] {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}

// listDirs returns the sorted names in dir that have the given prefix and suffix. A missing dir is
// not an error.
func listDirs(dir, prefix, suffix string) ([]string, error) {
	names, err := listFiles(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, prefix) || !strings.HasSuffix(name, suffix)
	}), err
}

func listFiles(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}
