package datadir

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"tocsin/store"
)

// IsUnwritable reports whether err means that a file could not be written because its file system
// is full, read-only or failing, or because permission is denied.
func IsUnwritable(err error) bool {
	causes := []error{store.ErrDiskFull, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EIO, fs.ErrPermission}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// TempCopy is a temporary copy of an unwritable data directory, on which the node can run. The node
// must stay out of Raft: a vote or log entry in the copy would be lost, and the node could later
// contradict it. TempCopy therefore implements consensus.DiskFaults by failing every write.
type TempCopy struct {
	// Dir is the path of the copy. Original is the path of the data directory.
	Dir, Original string

	cause error
	// localDigest is the digest of the original LocalFile at the time of the copy.
	localDigest string
}

// NewTempCopy copies the files and the Raft directory of the data directory originalDir into a new
// directory with mode 0700. It creates that directory in the first of parentDirs that has enough
// space, and removes any copies left behind by earlier processes. The cause argument is the error
// that made the copy necessary.
//
// It fails if originalDir cannot be read, or if it does not exist and permission to create it was
// denied. Both are installation mistakes rather than disk failures.
func NewTempCopy(originalDir string, cause error, parentDirs ...string) (*TempCopy, error) {
	originalDir, err := filepath.Abs(originalDir)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(originalDir); err != nil && errors.Is(cause, fs.ErrPermission) {
		return nil, err
	}
	if errno, ok := errors.AsType[syscall.Errno](cause); ok {
		cause = errno // drop the path, which each wrapping error repeats
	}
	cause = fmt.Errorf("cannot write to %s: %w", originalDir, cause)
	RemoveTempCopies(originalDir, parentDirs...)
	var errs []error
	for _, parent := range parentDirs {
		c := &TempCopy{Original: originalDir, cause: cause}
		if c.Dir, err = os.MkdirTemp(parent, tempPattern(originalDir)); err == nil {
			if err = c.copyDir("."); err == nil {
				c.localDigest, err = digestOf(filepath.Join(c.Dir, LocalFile))
			}
			if err == nil {
				return c, nil
			}
			err = errors.Join(err, os.RemoveAll(c.Dir))
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// RemoveTempCopies removes the copies of originalDir that killed processes have left in parentDirs.
func RemoveTempCopies(originalDir string, parentDirs ...string) {
	for _, parent := range parentDirs {
		old, _ := filepath.Glob(filepath.Join(parent, tempPattern(originalDir)))
		for _, dir := range old {
			_ = os.RemoveAll(dir) // may fail if the copy belongs to another user
		}
	}
}

// tempPattern returns a pattern that matches the names of the copies of originalDir.
func tempPattern(originalDir string) string {
	if abs, err := filepath.Abs(originalDir); err == nil {
		originalDir = abs
	}
	sum := sha256.Sum256([]byte(originalDir))
	return fmt.Sprintf("tocsin-%x-*", sum[:6])
}

// copyDir copies the regular files in dir, which is relative to c.Original. Of the subdirectories,
// it copies only the Raft directory, recursively. The others hold backups and old data, which a
// node does not need.
func (c *TempCopy) copyDir(dir string) error {
	entries, err := os.ReadDir(filepath.Join(c.Original, dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Join(c.Dir, dir), 0o700); err != nil {
		return err
	}
	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		info, err := os.Stat(filepath.Join(c.Original, name)) // The Raft directory may be a link to another disk.
		switch {
		case err != nil:
		case info.Mode().IsRegular():
			err = CopyFile(filepath.Join(c.Dir, name), filepath.Join(c.Original, name))
		case info.IsDir() && (name == RaftDir || dir != "."):
			err = c.copyDir(name)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// BeforeWrite returns the error that made the copy necessary.
func (c *TempCopy) BeforeWrite() error { return c.cause }

// BeforeApply returns the error that made the copy necessary.
func (c *TempCopy) BeforeApply() error { return c.cause }

// probeBytes is how much Probe writes: enough to create the files of a new node.
const probeBytes = 4 << 20

// ErrChanged means that the original directory has data that a TempCopy would overwrite.
var ErrChanged = errors.New("another process has used the data directory since it was copied")

// Probe returns nil if the original directory has free space and the named files can be written.
// Files that do not exist are skipped. It returns ErrChanged if Save would.
func (c *TempCopy) Probe(names ...string) error {
	if err := os.MkdirAll(c.Original, 0o700); err != nil {
		return err
	}
	for _, name := range names {
		f, err := os.OpenFile(filepath.Join(c.Original, name), os.O_WRONLY, 0)
		if err == nil {
			err = errors.Join(f.Sync(), f.Close())
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := store.CheckSpace(c.Original, probeBytes); err != nil {
		return err
	}
	return c.checkUnchanged()
}

// checkUnchanged returns ErrChanged if the original LocalFile has new content. It ignores the time of
// modification, which also changes if the directory is repaired by copying it to another disk.
func (c *TempCopy) checkUnchanged() error {
	digest, err := digestOf(filepath.Join(c.Original, LocalFile))
	if digest != "" && digest != c.localDigest {
		return ErrChanged
	}
	return err
}

// Save atomically replaces the original LocalFile, which has the silences and notifications that were
// recorded without a quorum. The caller must close the file first.
func (c *TempCopy) Save() error {
	if err := c.checkUnchanged(); err != nil {
		return err
	}
	return replaceWithCopy(filepath.Join(c.Original, LocalFile), filepath.Join(c.Dir, LocalFile))
}

// Close copies further files back to the original directory, and removes the copy even if that fails.
// Call Save first, and name no file if it has failed.
func (c *TempCopy) Close(names ...string) error {
	var errs []error
	for _, name := range names {
		errs = append(errs, replaceWithCopy(filepath.Join(c.Original, name), filepath.Join(c.Dir, name)))
	}
	return errors.Join(append(errs, os.RemoveAll(c.Dir))...)
}
