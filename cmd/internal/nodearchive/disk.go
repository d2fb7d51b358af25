package nodearchive

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
)

// Disk reads and writes entries below a root directory, without following any link.
type Disk struct {
	// Root is empty for this machine's own.
	Root string
}

// OnDisk is an entry as a machine has it. Its owners have only numbers.
type OnDisk struct {
	Entry
	UID, GID int
	// HasACL is set if the mode's bits for the group are only a limit for other users and groups.
	HasACL bool
}

// openParent opens the directory that holds a path.
func (d Disk) openParent(file string) (*os.Root, error) {
	dir, err := os.OpenRoot(cmp.Or(d.Root, "/"))
	for name := range strings.FieldsFuncSeq(path.Dir(file), func(r rune) bool { return r == '/' }) {
		if err != nil {
			break
		}
		parent := dir
		dir, err = openSubdirectory(parent, name)
		_ = parent.Close()
	}
	return dir, err
}

func openSubdirectory(parent *os.Root, name string) (*os.Root, error) {
	want, err := parent.Lstat(name)
	if err != nil {
		return nil, err
	}
	if !want.IsDir() {
		return nil, fmt.Errorf("%s is a link or a file, not a directory", path.Join(parent.Name(), name))
	}
	dir, err := parent.OpenRoot(name)
	if err != nil {
		return nil, err
	}
	if got, err := dir.Stat("."); err != nil || !os.SameFile(got, want) {
		return nil, errors.Join(fmt.Errorf("%s was replaced meanwhile", dir.Name()), dir.Close())
	}
	return dir, nil
}

// open opens the file or directory that Lstat has described as want.
func open(dir *os.Root, name string, want fs.FileInfo) (*os.File, error) {
	f, err := dir.OpenFile(name, os.O_RDONLY|nonBlocking, 0)
	if err != nil {
		return nil, err
	}
	if got, err := f.Stat(); err != nil || !os.SameFile(got, want) {
		return nil, errors.Join(fmt.Errorf("%s was replaced meanwhile", f.Name()), f.Close())
	}
	return f, nil
}

// Read returns what is at a path. The error wraps fs.ErrNotExist if there is nothing.
func (d Disk) Read(file string) (OnDisk, error) {
	dir, err := d.openParent(file)
	if err != nil {
		return OnDisk{}, err
	}
	defer dir.Close()
	name := path.Base(file)
	info, err := dir.Lstat(name)
	if err != nil {
		return OnDisk{}, err
	}
	e := OnDisk{Entry: Entry{Path: file, Mode: keptMode(info.Mode()), ModTime: info.ModTime()}}
	e.UID, e.GID = ownerOf(info)
	switch {
	case e.IsLink():
		target, err := dir.Readlink(name)
		e.Content = []byte(target)
		return e, err
	case !e.Mode.IsDir() && !e.Mode.IsRegular():
		return e, nil
	case info.Size() > maxBytes:
		return e, fmt.Errorf("it is larger than %d MiB", maxBytes>>20)
	}
	f, err := open(dir, name, info)
	if err != nil {
		return e, err
	}
	defer f.Close()
	e.HasACL = hasACL(f)
	if e.Mode.IsRegular() {
		e.Content, err = io.ReadAll(io.LimitReader(f, maxBytes))
	}
	return e, err
}

// Write creates or replaces an entry, whose directory must exist. A file is never seen half written, or with
// other permissions. A UID and GID of -1 leave the owners to the system.
func (d Disk) Write(e OnDisk) error {
	dir, err := d.openParent(e.Path)
	if err != nil {
		return err
	}
	defer dir.Close()
	name := path.Base(e.Path)
	if e.Mode.IsDir() {
		return writeDirectory(dir, name, e)
	}
	temporary := ".tocsin-" + rand.Text()
	defer dir.Remove(temporary) //nolint:errcheck // it is gone after the rename
	if e.IsLink() {
		err = errors.Join(dir.Symlink(string(e.Content), temporary), dir.Lchown(temporary, e.UID, e.GID))
	} else {
		err = writeFile(dir, temporary, e)
	}
	if err != nil {
		return err
	}
	return dir.Rename(temporary, name)
}

func writeDirectory(parent *os.Root, name string, e OnDisk) error {
	err := parent.Mkdir(name, 0o700)
	isNew := err == nil
	if !isNew && !errors.Is(err, fs.ErrExist) {
		return err
	}
	dir, err := openSubdirectory(parent, name)
	if err != nil {
		return err
	}
	defer dir.Close()
	f, err := dir.Open(".")
	if err != nil {
		return err
	}
	if isNew {
		removeACL(f) // the parent's default could admit other users
	}
	return errors.Join(f.Chown(e.UID, e.GID), f.Chmod(e.Mode), f.Close())
}

func writeFile(dir *os.Root, name string, e OnDisk) error {
	f, err := dir.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	removeACL(f) // the directory's default could admit other users
	_, err = f.Write(e.Content)
	return errors.Join(err, f.Chown(e.UID, e.GID), f.Chmod(e.Mode), f.Sync(), f.Close())
}

// Remove removes a file, a link or an empty directory.
func (d Disk) Remove(file string) error {
	dir, err := d.openParent(file)
	if err != nil {
		return err
	}
	return errors.Join(dir.Remove(path.Base(file)), dir.Close())
}
