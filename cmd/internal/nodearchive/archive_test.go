package nodearchive_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"tocsin/cmd/internal/nodearchive"
	"tocsin/fsm/backup"
)

const listFile = "/etc/tocsin/files.list"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// member is an entry as GNU tar writes it, with the numbers of the old machine.
type member struct {
	name    string
	kind    byte
	mode    int64
	owners  string
	content string
}

var list = member{listFile[1:], tar.TypeReg, 0o644, "root:root", listFile + "\n"}

func gnuTar(t *testing.T, members ...member) []byte {
	t.Helper()
	var b bytes.Buffer
	compressed := gzip.NewWriter(&b)
	out := tar.NewWriter(compressed)
	for _, m := range members {
		h := &tar.Header{Format: tar.FormatGNU, Name: m.name, Typeflag: m.kind, Mode: m.mode, Uid: 150, Gid: 150, Linkname: m.content}
		h.Uname, h.Gname, _ = strings.Cut(m.owners, ":")
		if m.kind == tar.TypeReg {
			h.Linkname, h.Size = "", int64(len(m.content))
		}
		must(t, out.WriteHeader(h))
		_, err := io.WriteString(out, m.content[:h.Size])
		must(t, err)
	}
	must(t, errors.Join(out.Close(), compressed.Close()))
	return b.Bytes()
}

func describe(a nodearchive.Archive) (lines []string) {
	for _, e := range a {
		lines = append(lines, fmt.Sprintf("%s %04o %s:%s", e.Path, e.UnixMode(), e.Owner, e.Group))
	}
	return lines
}

// The service can read what it could. Nobody else but root can read a secret, unless the machine has it already.
func TestPlaceArchiveOfTar(t *testing.T) {
	a, err := nodearchive.Read(bytes.NewReader(gnuTar(t, list,
		member{"a/", tar.TypeDir, 0o710, "root:ssl-cert", ""},
		member{"a/public", tar.TypeReg, 0o4755, "ann:staff", ""},
		member{"b", tar.TypeReg, 0o640, "prometheus:prometheus", "key"},
		member{"c", tar.TypeLink, 0o640, "prometheus:prometheus", "b"},
		member{"d-acl", tar.TypeReg, 0o660, "root:root", ""},
		member{"d-acl-adm", tar.TypeReg, 0o640, "root:adm", ""},
		member{"d-nameless", tar.TypeReg, 0o640, ":", ""},
		member{"d-own", tar.TypeReg, 0o640, "tocsin:adm", ""},
		member{"d-owner", tar.TypeReg, 0o640, "ann:tocsin", ""},
		member{"d-roots", tar.TypeReg, 0o600, "root:root", ""},
		member{"d-writable", tar.TypeReg, 0o664, "root:adm", ""},
		member{"e-public/", tar.TypeDir, 0o755, "bob:root", ""},
		member{"etc/systemd/system/tocsin.service.d/a.conf", tar.TypeReg, 0o640, "root:root", "LoadCredential=key:/f/credential\n"},
		member{"etc/systemd/system/tocsin.service.d/b.conf", tar.TypeReg, 0o644, "root:root", ""},
		member{"f/", tar.TypeDir, 0o750, "root:docker", ""},
		member{"f/credential", tar.TypeReg, 0o640, "root:docker", ""},
		member{"pipe", tar.TypeFifo, 0o666, "root:root", ""},
	)), backup.Key{})
	must(t, err)
	p := a.Place(nodearchive.Accounts{
		Service: "tocsin", HasUser: func(name string) bool { return name == "ann" },
		HasEntry: func(e nodearchive.Entry) bool { return e.Path == "/a" || e.Path == "/f" },
	})
	want := []string{
		"/a 0710 root:ssl-cert", "/a/public 0750 root:tocsin", "/b 0640 root:tocsin", "/c 0640 root:tocsin",
		"/d-acl 0640 root:tocsin", "/d-acl-adm 0640 root:tocsin", "/d-nameless 0640 root:tocsin", "/d-own 0640 tocsin:root",
		"/d-owner 0640 root:tocsin", "/d-roots 0600 root:root", "/d-writable 0640 root:tocsin", "/e-public 0755 root:root",
		"/etc/systemd/system/tocsin.service.d/a.conf 0640 root:root", "/etc/systemd/system/tocsin.service.d/b.conf 0644 root:root",
		listFile + " 0640 root:tocsin",
		"/f 0750 root:docker", "/f/credential 0640 root:root",
	}
	if got := describe(p.Entries); !slices.Equal(got, want) {
		t.Errorf("got the entries %q\nwant %q", got, want)
	}
	if got, want := fmt.Sprint(p.Groups, p.Memberships, p.MissingUsers), "[ssl-cert docker] [ssl-cert] [bob]"; got != want {
		t.Errorf("the groups, memberships and missing users are %s, want %s", got, want)
	}
	if got, want := fmt.Sprint(p.Restricted), "[/a/public /b /c /d-acl-adm /d-own /d-owner /d-writable "+listFile+" /f/credential]"; got != want {
		t.Errorf("the restricted paths are %s, want %s", got, want)
	}
	if c, _ := a.Find("/c"); string(c.Content) != "key" {
		t.Errorf("the hard link has the content %q, want that of its original", c.Content)
	}
}

func TestEncryptedRoundTrip(t *testing.T) {
	identity, err := age.GenerateX25519Identity()
	must(t, err)
	a := nodearchive.Archive{
		{Path: "/etc/tocsin", Mode: fs.ModeDir | fs.ModeSetgid | 0o750, Owner: "root", Group: "tocsin"},
		{Path: listFile, Mode: 0o644, Content: []byte(listFile + "\n/lost\n")},
		{Path: "/etc/tocsin/link", Mode: fs.ModeSymlink | 0o777, Content: []byte("../x")},
		{Path: "/etc/tocsin/odd\nnäme", Mode: 0o640, Owner: "root", Group: "docker", Content: []byte("secret"), NotForService: true},
	}
	var b bytes.Buffer
	must(t, a.Write(&b, backup.Key{Recipients: []string{identity.Recipient().String()}}))
	if _, err := nodearchive.Read(bytes.NewReader(b.Bytes()), backup.Key{}); !errors.Is(err, backup.ErrEncrypted) {
		t.Errorf("without the key, Read() = %v, want ErrEncrypted", err)
	}
	key := backup.Key{Identities: identity.String()}
	got, err := nodearchive.Read(bytes.NewReader(b.Bytes()), key)
	must(t, err)
	if !slices.Equal(describe(got), describe(a)) || !slices.EqualFunc(got, a, func(x, y nodearchive.Entry) bool {
		return x.Mode == y.Mode && bytes.Equal(x.Content, y.Content) && x.NotForService == y.NotForService
	}) {
		t.Errorf("Read() = %+v, want %+v", got, a)
	}
	if missing := got.Missing(); !slices.Equal(missing, []string{"/lost"}) {
		t.Errorf("Missing() = %q, want /lost", missing)
	}
	if _, err := nodearchive.Read(bytes.NewReader(b.Bytes()[:b.Len()-1]), key); err == nil {
		t.Error("a truncated archive was accepted")
	}
}

func TestReadRefuses(t *testing.T) {
	intact := gnuTar(t, list)
	for want, file := range map[string][]byte{
		"it is empty":       nil,
		"invalid header":    []byte("some other kind of file"),
		"damaged":           intact[:len(intact)-1],
		"has no files.list": gnuTar(t, member{"manifest.json", tar.TypeReg, 0o600, ":", "{}"}),
		`"a/../b"`:          gnuTar(t, list, member{"a/../b", tar.TypeReg, 0o600, ":", ""}),
		"below /a":          gnuTar(t, list, member{"a", tar.TypeSymlink, 0o777, ":", "/etc"}, member{"a/b", tar.TypeReg, 0o600, ":", ""}),
		"hard link":         gnuTar(t, list, member{"a", tar.TypeLink, 0o600, ":", "etc/other"}),
	} {
		if _, err := nodearchive.Read(bytes.NewReader(file), backup.Key{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Read() = %v, want an error with %q", err, want)
		}
	}
}

// A backup of a whole machine is a likely mistake during a restore. Comparing each pair of its files took minutes.
func TestReadRefusesALargeTarAtOnce(t *testing.T) {
	members := make([]member, 20_000)
	for i := range members {
		members[i] = member{name: fmt.Sprint("usr/share/", i), kind: tar.TypeReg}
	}
	data, start := gnuTar(t, members...), time.Now()
	_, err := nodearchive.Read(bytes.NewReader(data), backup.Key{})
	if took := time.Since(start); !errors.Is(err, nodearchive.ErrNotArchive) || took > 10*time.Second {
		t.Errorf("Read() = %v after %v, want ErrNotArchive at once", err, took)
	}
}
