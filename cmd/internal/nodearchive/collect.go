package nodearchive

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	"tocsin/cmd/internal/nodefiles"
)

// Collect reads this machine's files at the given paths, and adds their list as listFile. serviceUID is the user that
// the node runs as.
func Collect(paths []string, listFile string, serviceUID int) (Archive, error) {
	service, _ := user.LookupId(strconv.Itoa(serviceUID)) // without a name, each file counts as readable
	a := Archive{{Path: listFile, Mode: 0o644, Owner: "root", Group: "root", ModTime: time.Now()}}
	size := 0
	for _, path := range paths {
		if path == listFile {
			continue
		}
		e, err := Disk{}.Read(path)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		size += len(e.Content)
		if size > maxBytes/2 { // the rest is for the headers
			return nil, fmt.Errorf("with %s, the files are larger than %d MiB", path, maxBytes/2>>20)
		}
		if e.Mode.IsRegular() || e.Mode.IsDir() || e.IsLink() {
			a = append(a, e.withNames(service))
		}
	}
	slices.SortFunc(a, func(a, b Entry) int { return strings.Compare(a.Path, b.Path) })
	a[slices.Index(a.Paths(), listFile)].Content = nodefiles.FormatList(a.Paths())
	return a, a.check()
}

// withNames returns the entry with the names of its owners, whose numbers differ on another machine.
func (d OnDisk) withNames(service *user.User) Entry {
	e := d.Entry
	if owner, err := user.LookupId(strconv.Itoa(d.UID)); err == nil {
		e.Owner = owner.Username
	}
	e.Group = groupName(strconv.Itoa(d.GID))
	if e.IsLink() {
		return e
	}
	e.NotForService = !CanUse(service, e)
	if d.HasACL {
		return e.withoutACL(service)
	}
	return e
}

// withoutACL returns the entry with plain permissions, because an archive holds no ACL. The owner keeps its access.
// If the service had access, it gets that through its own group. Everybody else loses theirs.
func (e Entry) withoutACL(service *user.User) Entry {
	const (
		groupAndOthers     fs.FileMode = 0o077
		groupReadAndSearch fs.FileMode = 0o050
	)
	limit := e.Mode & groupReadAndSearch // with an ACL, the group's bits are the most that it grants
	e.Mode &^= groupAndOthers
	if service != nil && !e.NotForService {
		e.Mode, e.Group = e.Mode|limit, groupName(service.Gid)
	}
	return e
}

// CanUse reports whether a user may read a file, or enter a directory.
func CanUse(u *user.User, e Entry) bool {
	if e.Mode.IsDir() {
		e.Path += "/" + rand.Text() // only who may enter learns that this doesn't exist
	}
	return !errors.Is(nodefiles.ReadAs(u, e.Path), fs.ErrPermission)
}

func groupName(gid string) string {
	if group, err := user.LookupGroupId(gid); err == nil {
		return group.Name
	}
	return ""
}
