package nodearchive_test

import (
	"encoding/binary"
	"errors"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"tocsin/cmd/internal/nodearchive"
)

func TestDiskFollowsNoLink(t *testing.T) {
	root := t.TempDir()
	must(t, errors.Join(os.Mkdir(root+"/real", 0o700), os.WriteFile(root+"/real/key", []byte("old"), 0o600),
		os.Symlink("real", root+"/dir"), os.Symlink("real/key", root+"/file")))
	disk := nodearchive.Disk{Root: root}
	write := func(path string, mode os.FileMode) error {
		return disk.Write(nodearchive.OnDisk{Entry: nodearchive.Entry{Path: path, Mode: mode, Content: []byte("new")}, UID: -1, GID: -1})
	}
	if _, err := disk.Read("/dir/key"); err == nil || write("/dir/key", 0o644) == nil || write("/dir", os.ModeDir|0o777) == nil {
		t.Error("a link to a directory was followed")
	}
	if e, err := disk.Read("/file"); err != nil || string(e.Content) != "real/key" {
		t.Errorf("Read() = %+v, %v; want the link itself", e, err)
	}
	must(t, write("/file", 0o644))
	if e, err := disk.Read("/real/key"); err != nil || string(e.Content) != "old" || e.Mode != 0o600 {
		t.Errorf("the link's target is now %+v (%v), want it unchanged", e, err)
	}
}

// readableBy returns an ACL that lets one user read a file, but not the file's group.
func readableBy(uid uint32) []byte {
	const owner, namedUser, group, mask, others = 0x01, 0x02, 0x04, 0x10, 0x20
	acl := binary.LittleEndian.AppendUint32(nil, 2)
	for _, entry := range [][2]uint32{{owner, 6}, {namedUser, 4}, {group, 0}, {mask, 4}, {others, 0}} {
		acl = binary.LittleEndian.AppendUint32(acl, entry[0]|entry[1]<<16)
		acl = binary.LittleEndian.AppendUint32(acl, uid)
	}
	return acl
}

func TestCollectRecordsTheServicesAccess(t *testing.T) {
	nobody, err := user.Lookup("nobody")
	if err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and the user nobody")
	}
	uid, _ := strconv.Atoi(nobody.Uid)
	group, err := user.LookupGroupId(nobody.Gid)
	must(t, err)
	root, _ := filepath.EvalSymlinks(t.TempDir())
	paths := []string{root + "/acl", root + "/others-acl", root + "/pipe", root + "/roots"}
	must(t, errors.Join(os.Chmod(filepath.Dir(root), 0o755), os.Chmod(root, 0o755), unix.Mkfifo(paths[2], 0o600),
		os.WriteFile(paths[0], nil, 0o600), os.WriteFile(paths[1], nil, 0o600), os.WriteFile(paths[3], nil, 0o600), os.Chmod(paths[3], 0o640)))
	for path, reader := range map[string]int{paths[0]: uid, paths[1]: 4242} {
		if err := unix.Setxattr(path, "system.posix_acl_access", readableBy(uint32(reader)), 0); err != nil {
			t.Skipf("needs ACLs: %v", err)
		}
	}
	a, err := nodearchive.Collect(paths, root+"/files.list", uid)
	must(t, err)
	want := []string{root + "/acl 0640 root:" + group.Name, root + "/files.list 0644 root:root", root + "/others-acl 0600 root:root", root + "/roots 0640 root:root"}
	got := describe(a.Place(nodearchive.Accounts{Service: group.Name}).Entries)
	if !slices.Equal(got, want) || len(a.Missing()) > 0 {
		t.Errorf("got %q without %q\nwant %q", got, a.Missing(), want)
	}
}

func TestNewEntriesInheritNoACL(t *testing.T) {
	disk := nodearchive.Disk{Root: t.TempDir()}
	if err := unix.Setxattr(disk.Root, "system.posix_acl_default", readableBy(4242), 0); err != nil {
		t.Skipf("needs ACLs: %v", err)
	}
	for _, e := range []nodearchive.Entry{{Path: "/dir", Mode: os.ModeDir | 0o750}, {Path: "/file", Mode: 0o640}} {
		must(t, disk.Write(nodearchive.OnDisk{Entry: e, UID: -1, GID: -1}))
		if got, err := disk.Read(e.Path); err != nil || got.HasACL || got.Mode != e.Mode {
			t.Errorf("Read() = %+v, %v; want the mode %v and no ACL", got, err, e.Mode)
		}
	}
}
