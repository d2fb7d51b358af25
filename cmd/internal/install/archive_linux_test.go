package install_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"tocsin/cmd/internal/install"
	"tocsin/cmd/internal/nodearchive"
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
func TestGroupsInArchiveOfTar(t *testing.T) {
	fake := newFakeMachine(t)
	fake.write("/etc/group", fmt.Sprintf("adm:x:4242:bob\nteam:x:4243:tocsin\nssl-cert:x:%d:\n", os.Getegid()))
	fake.write("/ssl-cert", "")
	var file bytes.Buffer
	compressed := gzip.NewWriter(&file)
	out := tar.NewWriter(compressed)
	err := os.Chmod(fake.machine.Root+"/ssl-cert", 0o640)
	for _, group := range []string{"adm", "docker", "prometheus", "ssl-cert", "team"} {
		err = errors.Join(err, out.WriteHeader(&tar.Header{Name: group, Mode: 0o640, Uname: "root", Gname: group}))
	}
	err = errors.Join(err, out.WriteHeader(&tar.Header{Name: listFile[1:], Size: int64(len(listFile))}))
	_, writeErr := out.Write([]byte(listFile))
	err = errors.Join(err, writeErr, out.Close(), compressed.Close())
	a, readErr := nodearchive.Read(&file, backup.Key{})
	u, inspectErr := install.InspectArchive(&fake.machine, a, install.Account, false)
	if err := errors.Join(err, readErr, inspectErr); err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(u.Memberships, u.DroppedGroups, len(u.Plan().Notes)), "[prometheus ssl-cert team] [adm docker] 2"; got != want {
		t.Errorf("the memberships, dropped groups and number of notes are %s, want %s", got, want)
	}
}
