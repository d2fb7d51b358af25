package install

import (
	"bytes"
	"errors"
	"fmt"
	"os/user"
	"path"
	"slices"

	"tocsin/cmd/internal/nodearchive"
	"tocsin/cmd/internal/nodefiles"
)

// ErrClosedDirectory means that a directory of the machine would keep the service from a file of an archive.
var ErrClosedDirectory = errors.New("the service cannot enter a directory")

// keepsOwnEntry reports whether the machine keeps its own directory or public file in place of one that tar has archived.
// Other programs may need it, and the secrets in a directory are protected by their own modes.
func (m *Machine) keepsOwnEntry(e nodearchive.Entry) bool {
	old, err := m.disk().Read(e.Path)
	if !e.IsFromTar || err != nil {
		return false
	}
	return old.Mode.IsDir() || old.IsPublicFile() && e.IsPublicFile() && bytes.Equal(old.Content, e.Content)
}

// reachFilesOfTar plans the service's way through the machine's directories to the listed files that tar has archived.
func (u *Unpacking) reachFilesOfTar(m *Machine, a nodearchive.Archive) error {
	for _, file := range nodefiles.ParseList(u.list.Content) {
		if e, _ := a.Find(file); !e.IsFromTar || e.NotForService || e.Mode.IsDir() {
			continue
		}
		for dir := path.Dir(file); dir != "/"; dir = path.Dir(dir) {
			old, err := m.disk().Read(dir)
			if err != nil || m.canEnter(u.service, old) { // a missing directory is unpacked
				continue
			}
			archived, _ := a.Find(dir)
			if !m.admitsGroup(old, archived.Group) {
				return fmt.Errorf("%w: the user %s needs %s, but has no access to %s", ErrClosedDirectory, u.service, file, dir)
			}
			if archived.Group != u.service && !slices.Contains(u.Memberships, archived.Group) {
				u.Memberships = append(u.Memberships, archived.Group)
			}
		}
	}
	return nil
}

// canEnter reports whether a user, who may not exist yet, can enter a directory.
func (m *Machine) canEnter(name string, dir nodearchive.OnDisk) bool {
	if dir.Mode&0o001 != 0 {
		return true
	}
	account, err := user.Lookup(name)
	return err == nil && nodearchive.CanUse(account, nodearchive.Entry{Path: m.Path(dir.Path), Mode: dir.Mode})
}

// admitsGroup reports whether joining a group lets the service enter a directory. It never joins root's group.
func (m *Machine) admitsGroup(dir nodearchive.OnDisk, group string) bool {
	gid, err := m.lookupID("/etc/group", group)
	return err == nil && group != "" && group != "root" && gid == dir.GID && dir.Mode&0o010 != 0 && !dir.HasACL
}
