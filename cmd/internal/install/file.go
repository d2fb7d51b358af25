package install

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"tocsin/store/atomicfile"
)

// fileStep creates or updates a file or directory.
type fileStep struct{ file File }

// FileStep returns the step that creates or updates a file or directory.
func FileStep(f File) Step { return fileStep{f} }

func (s fileStep) String() string {
	return fmt.Sprintf("create %s %s (%04o %s:%s)",
		s.file.Description, s.file.Path, s.file.UnixMode(), cmp.Or(s.file.Owner, "root"), cmp.Or(s.file.Group, "root"))
}

// Done implements Step.
func (s fileStep) Done(_ context.Context, m *Machine) (bool, error) {
	info, err := os.Lstat(m.Path(s.file.Path))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	case !s.hasType(info):
		return false, s.wrongTypeError()
	case s.file.Preserve && !s.file.IsDir():
		return true, nil
	case info.Mode()&modeBits != s.file.Mode&modeBits || !s.hasOwner(m, info):
		return false, nil
	case s.file.IsDir():
		return true, nil
	}
	text, err := os.ReadFile(m.Path(s.file.Path))
	return bytes.Equal(text, s.file.Text), err
}

// hasType reports whether an existing path may be updated. A link or a device may not.
func (s fileStep) hasType(info fs.FileInfo) bool { return info.Mode().Type() == s.file.Mode.Type() }

func (s fileStep) wrongTypeError() error {
	return fmt.Errorf("%s exists but is not a %s", s.file.Path, fileKind(s.file.Mode))
}

func fileKind(m fs.FileMode) string {
	if m.IsDir() {
		return "directory"
	}
	return "regular file"
}

func (s fileStep) hasOwner(m *Machine, info fs.FileInfo) bool {
	if !m.canChown() {
		return true
	}
	uid, gid, err := m.lookupIDs(s.file.Owner, s.file.Group)
	fileUID, fileGID, ok := ownerOf(info)
	return err == nil && ok && fileUID == uid && fileGID == gid
}

// Do implements Step.
func (s fileStep) Do(_ context.Context, m *Machine) (func(context.Context) error, error) {
	path := m.Path(s.file.Path)
	created, err := MakeDirs(filepath.Dir(path))
	undoDirs := func() error { return removeDirs(created) }
	if err != nil {
		return nil, errors.Join(err, undoDirs())
	}
	saved, err := saveFile(path)
	if err != nil {
		return nil, errors.Join(err, undoDirs())
	}
	if saved.info != nil && !s.hasType(saved.info) { // not every caller has asked Done
		return nil, s.wrongTypeError()
	}
	undo := func(context.Context) error { return errors.Join(saved.restore(path), undoDirs()) }
	return undo, s.write(m, path, saved)
}

func (s fileStep) write(m *Machine, path string, saved *savedFile) error {
	switch {
	case s.file.IsDir() && saved.info == nil:
		if err := os.Mkdir(path, s.file.Mode.Perm()); err != nil {
			return err
		}
	case !s.file.IsDir():
		if err := atomicfile.Write(path, s.file.Text); err != nil {
			return err
		}
	}
	if m.canChown() {
		uid, gid, err := m.lookupIDs(s.file.Owner, s.file.Group)
		if err != nil {
			return err
		}
		if err := os.Lchown(path, uid, gid); err != nil {
			return err
		}
	}
	return os.Chmod(path, s.file.Mode&modeBits)
}

// MakeDirs creates dir and any missing parents, readable for all users. It returns the directories that
// it created, innermost first.
func MakeDirs(dir string) (created []string, err error) {
	for missing := dir; ; missing = filepath.Dir(missing) {
		if _, err := os.Stat(missing); err == nil {
			break
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		created = append(created, missing)
	}
	if len(created) == 0 {
		return nil, nil
	}
	if err = os.MkdirAll(dir, 0o755); err != nil {
		return created, err
	}
	for _, d := range created { // override a restrictive umask
		err = errors.Join(err, os.Chmod(d, 0o755))
	}
	return created, err
}

func removeDirs(innermostFirst []string) error {
	var errs []error
	for _, d := range innermostFirst {
		if err := os.Remove(d); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// savedFile is the previous state of a path, kept for rollback.
type savedFile struct {
	info fs.FileInfo // nil if the path did not exist
	text []byte
}

func saveFile(path string) (*savedFile, error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &savedFile{}, nil
	}
	if err != nil {
		return nil, err
	}
	r := &savedFile{info: info}
	if info.Mode().IsRegular() {
		r.text, err = os.ReadFile(path)
	}
	return r, err
}

func (r *savedFile) restore(path string) error {
	if r.info == nil {
		err := os.Remove(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case errors.Is(err, syscall.ENOTEMPTY):
			return fmt.Errorf("%w: %s", errKept, path)
		}
		return err
	}
	if r.info.Mode().IsRegular() {
		if err := atomicfile.Write(path, r.text); err != nil {
			return err
		}
	}
	if uid, gid, ok := ownerOf(r.info); ok && os.Geteuid() == 0 {
		if err := os.Lchown(path, uid, gid); err != nil {
			return err
		}
	}
	return os.Chmod(path, r.info.Mode()&modeBits)
}

// removeStep removes a file or directory.
type removeStep struct {
	description, path string
	// recursive is set to remove a directory with its contents. Such a removal cannot be rolled
	// back.
	recursive bool
}

func (s removeStep) String() string {
	if s.recursive {
		return fmt.Sprintf("remove %s %s and its contents", s.description, s.path)
	}
	return fmt.Sprintf("remove %s %s", s.description, s.path)
}

// Done implements Step.
func (s removeStep) Done(_ context.Context, m *Machine) (bool, error) {
	_, err := os.Lstat(m.Path(s.path))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// Do implements Step.
func (s removeStep) Do(_ context.Context, m *Machine) (func(context.Context) error, error) {
	path := m.Path(s.path)
	if s.recursive {
		err := os.RemoveAll(path)
		if left, readErr := os.ReadDir(path); readErr == nil && len(left) == 0 {
			return nil, nil // a mount point can only be emptied
		}
		return nil, err
	}
	saved, err := saveFile(path)
	if err != nil {
		return nil, err
	}
	return func(context.Context) error { return saved.restore(path) }, os.Remove(path)
}
