package install_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"tocsin/cmd/internal/install"
	"tocsin/cmd/internal/nodearchive"
	"tocsin/cmd/internal/nodefiles"
	"tocsin/fsm/backup"
)

// Getting a lost file back must not take another file from the programs that its ACL admits.
func TestUnpackKeepsACLs(t *testing.T) {
	fake := newRestoreTarget(t)
	if _, err := restore(t, fake, fake.runSteps); err != nil {
		t.Fatal(err)
	}
	const owner, namedUser, group, mask, others = 0x01, 0x02, 0x04, 0x10, 0x20
	for othersMode, wantACL := range map[uint32]bool{0: true, 4: false} { // a public copy must become private
		acl := binary.LittleEndian.AppendUint32(nil, 2)
		for _, entry := range [][2]uint32{{owner, 6}, {namedUser, 6}, {group, 0}, {mask, 6}, {others, othersMode}} {
			acl = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(acl, entry[0]|entry[1]<<16), 4242)
		}
		if err := unix.Setxattr(fake.machine.Root+keyFile, "system.posix_acl_access", acl, 0); err != nil {
			t.Skipf("needs ACLs: %v", err)
		}
		u, err := install.InspectArchive(&fake.machine, newArchive(), install.Account, false)
		if err := errors.Join(err, fake.runSteps(u.Plan().Steps, new(outcomes).report)); err != nil {
			t.Fatal(err)
		}
		if got, err := (nodearchive.Disk{Root: fake.machine.Root}).Read(keyFile); err != nil || got.HasACL != wantACL {
			t.Errorf("mode %d for others: got %+v (%v), want HasACL = %t", othersMode, got, err, wantACL)
		}
	}
}

// For a file with an ACL, tar records permissions that its group never had.
func TestSecretsInArchiveOfTar(t *testing.T) {
	fake := newFakeMachine(t)
	fake.write("/etc/passwd", fmt.Sprintf("ann:x:%d:0::/:\n", os.Geteuid()))
	fake.write("/etc/group", fmt.Sprintf("prometheus:x:%d:tocsin\n", os.Getegid()))
	fake.write("/other-mode", "")
	fake.write("/other-text", "old")
	fake.write("/same", "")
	err := errors.Join(os.Chmod(fake.machine.Root+"/other-text", 0o640), os.Chmod(fake.machine.Root+"/same", 0o640))
	var file bytes.Buffer
	compressed := gzip.NewWriter(&file)
	out := tar.NewWriter(compressed)
	for _, name := range []string{"new", "other-mode", "other-text", "same"} {
		err = errors.Join(err, out.WriteHeader(&tar.Header{Name: name, Mode: 0o640, Uname: "ann", Gname: "prometheus"}))
	}
	err = errors.Join(err, out.WriteHeader(&tar.Header{Name: listFile[1:], Size: int64(len(listFile))}))
	_, writeErr := out.Write([]byte(listFile))
	err = errors.Join(err, writeErr, out.Close(), compressed.Close())
	a, readErr := nodearchive.Read(&file, backup.Key{})
	u, inspectErr := install.InspectArchive(&fake.machine, a, install.Account, true)
	if err := errors.Join(err, readErr, inspectErr); err != nil {
		t.Fatal(err)
	}
	var owners []string
	for _, e := range u.Entries {
		owners = append(owners, e.Owner+":"+e.Group)
	}
	if got, want := fmt.Sprint(owners), "[root:tocsin root:tocsin root:tocsin ann:prometheus]"; got != want {
		t.Errorf("the owners are %s, want %s", got, want)
	}
	if notes := u.Plan().Notes; len(notes) != 1 || !strings.Contains(notes[0], `["/new" "/other-mode" "/other-text"]`) {
		t.Errorf("the notes are %q, want one with the restricted paths", notes)
	}
}

// A directory that the machine has may serve other programs, and so may a public file.
func TestArchiveOfTarKeepsDirectories(t *testing.T) {
	const service = "made-up-service"
	for name, c := range map[string]struct {
		mode            fs.FileMode // of the machine's directory
		group           string      // of the archive's directory, which is left out without one
		wantMemberships string
		wantErr         error
	}{
		"public":                {0o755, "prometheus", "[]", nil},
		"the same group":        {0o710, "prometheus", "[prometheus]", nil},
		"another group":         {0o750, "adm", "[]", install.ErrClosedDirectory},
		"closed to the group":   {0o700, "prometheus", "[]", install.ErrClosedDirectory},
		"public, not archived":  {0o755, "", "[]", nil},
		"private, not archived": {0o750, "", "[]", install.ErrClosedDirectory},
	} {
		fake := newFakeMachine(t)
		fake.write("/etc/group", fmt.Sprintf("prometheus:x:%d:\nadm:x:%d:\n", os.Getegid(), os.Getegid()+1))
		fake.write("/prom/ca.pem", "")
		if err := errors.Join(os.Chmod(fake.machine.Root+"/prom/ca.pem", 0o644), os.Chmod(fake.machine.Root+"/prom", c.mode)); err != nil {
			t.Fatal(err)
		}
		a := nodearchive.Archive{{Path: listFile}}
		if c.group != "" {
			a = append(a, nodearchive.Entry{Path: "/prom", Mode: fs.ModeDir | 0o750, Owner: "root", Group: c.group, IsFromTar: true})
		}
		for _, file := range []string{"/prom/ca.pem", "/prom/token"} {
			a = append(a, nodearchive.Entry{Path: file, Mode: 0o644, Owner: "root", Group: "prometheus", IsFromTar: true})
		}
		a[0].Content = nodefiles.FormatList(a.Paths())

		u, err := install.InspectArchive(&fake.machine, a, service, false)
		if !errors.Is(err, c.wantErr) || fmt.Sprint(u.Memberships) != c.wantMemberships {
			t.Errorf("%s: got the memberships %v and the error %v, want %s and %v", name, u.Memberships, err, c.wantMemberships, c.wantErr)
		}
		if e := u.Entries; len(e) != 1 || e[0].Path != "/prom/token" || e[0].Mode != 0o640 || e[0].Group != service {
			t.Errorf("%s: the entries are %+v, want only the token, with mode 0640 and the service's group", name, e)
		}
	}
}
