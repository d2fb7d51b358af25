package nodearchive

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"tocsin/cmd/internal/nodefiles"
)

// Entry is a file, a directory or a link.
type Entry struct {
	// Path is absolute and clean.
	Path string
	// Mode has the type, the permissions and, for a directory, the setgid and sticky bits.
	Mode fs.FileMode
	// Owner and Group are names. They are empty if the number had no name.
	Owner, Group string
	// Content is the target if the entry is a link.
	Content []byte
	ModTime time.Time
	// NotForService is set if the service could not read the entry, such as a credential that systemd loads for it.
	NotForService bool
	// IsFromTar is set if GNU tar wrote the entry. It drops an ACL, and records the ACL's mask as the group's permissions.
	IsFromTar bool
}

// IsLink reports whether e is a symbolic link.
func (e Entry) IsLink() bool { return e.Mode&fs.ModeSymlink != 0 }

func (e Entry) isBelow(dir Entry) bool { return strings.HasPrefix(e.Path, dir.Path+"/") }

// keptMode returns the part of a file's mode that an archive keeps.
func keptMode(mode fs.FileMode) fs.FileMode {
	if mode.IsDir() {
		return mode & (fs.ModeDir | fs.ModeSetgid | fs.ModeSticky | fs.ModePerm)
	}
	return mode & (fs.ModeType | fs.ModePerm)
}

// Archive holds a node's files. Each directory precedes its contents.
type Archive []Entry

// Find returns the entry with the given path.
func (a Archive) Find(path string) (Entry, bool) {
	i := slices.IndexFunc(a, func(e Entry) bool { return e.Path == path })
	if i < 0 {
		return Entry{}, false
	}
	return a[i], true
}

// Paths returns the path of each entry.
func (a Archive) Paths() (paths []string) {
	for _, e := range a {
		paths = append(paths, e.Path)
	}
	return paths
}

// List returns the entry that names the archive's files. It names itself, and root's counts before a team's.
func (a Archive) List() (list Entry, ok bool) {
	for _, e := range a {
		isList := path.Base(e.Path) == nodefiles.ListName && slices.Contains(nodefiles.ParseList(e.Content), e.Path)
		if isList && (!ok || e.Owner == "root" && list.Owner != "root") {
			list, ok = e, true
		}
	}
	return list, ok
}

// Missing returns the files that the archive's list names, and that the archive lacks.
func (a Archive) Missing() []string {
	list, _ := a.List()
	paths := a.Paths()
	return slices.DeleteFunc(nodefiles.ParseList(list.Content), func(path string) bool { return slices.Contains(paths, path) })
}
