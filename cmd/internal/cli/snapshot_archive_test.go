package cli_test

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"filippo.io/age"

	"tocsin/cmd/internal/nodearchive"
	"tocsin/cmd/internal/nodefiles"
	"tocsin/fsm/backup"
)

// socketAddress makes the node listen on a Unix socket too.
func (n *fakeNode) socketAddress() string {
	path := filepath.Join(n.t.TempDir(), "s")
	listener, err := net.Listen("unix", path)
	if err != nil {
		n.t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(n.serve)}
	go server.Serve(listener)
	n.t.Cleanup(func() { server.Close() })
	return "unix://" + path
}

func newEncryptingSchedule(t *testing.T) (response, *age.X25519Identity) {
	t.Helper()
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return response{body: fmt.Sprintf(`{"every_seconds":3600,"recipients":[%q]}`, identity.Recipient())}, identity
}

func TestSnapshotArchive(t *testing.T) {
	dir, _ := filepath.EvalSymlinks(writeFiles(t, "pager.key", "secret"))
	key, list, out := dir+"/pager.key", dir+"/files.list", dir+"/node.archive"
	schedule, identity := newEncryptingSchedule(t)
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/files":             {body: fmt.Sprintf(`{"paths":[%q],"list":%q,"uid":%d}`, key, list, os.Geteuid())},
		"GET /api/tocsin/v1/snapshot/schedule": schedule,
	})
	socket := n.socketAddress()
	if err := os.Symlink(key, dir+"/link"); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		"would save":         {out, "--address", socket, "--dry-run"},
		"admin socket":       {out, "--address", n.URL},
		"not a regular file": {dir + "/link", "--address", socket},
		"is not an archive":  {key, "--address", socket},
	} {
		got := run("", append([]string{"snapshot", "archive"}, args...)...)
		secret, _ := os.ReadFile(key)
		if files, _ := os.ReadDir(dir); !strings.Contains(got.out+got.err, want) || len(files) != 2 || string(secret) != "secret" {
			t.Errorf("%q: got %+v and the files %v, want %q and no change", args, got, files, want)
		}
	}

	got := run("", "snapshot", "archive", out, "--address", socket)
	if got.code != 0 || !strings.Contains(got.out, "encrypted for "+identity.Recipient().String()) {
		t.Fatalf("got %+v, want an archive for the schedule's key", got)
	}
	file, _ := os.ReadFile(out)
	a, err := nodearchive.Read(bytes.NewReader(file), backup.Key{Identities: identity.String()})
	if e, _ := a.Find(key); err != nil || string(e.Content) != "secret" || !bytes.HasPrefix(file, []byte("age-encryption")) {
		t.Errorf("the archive holds %+v (%v), want the encrypted secret", a, err)
	}
	if text, _ := os.ReadFile(list); string(text) != list+"\n"+key+"\n" {
		t.Errorf("the list is %q, want both files", text)
	}
}

// Archiving a node that has lost a file would overwrite the only archive that has it.
func TestSnapshotArchiveKeepsALostFile(t *testing.T) {
	dir, _ := filepath.EvalSymlinks(writeFiles(t, "pager.key", "secret", "files.list", ""))
	key, list := dir+"/pager.key", dir+"/files.list"
	archive := func(paths, unreadable string) (int, string) {
		n := newFakeNode(t, map[string]response{
			"GET /api/tocsin/v1/files": {
				body: fmt.Sprintf(`{"paths":[%s],"unreadable":{%q:"gone"},"list":%q,"uid":%d}`, paths, unreadable, list, os.Geteuid()),
			},
			"GET /api/tocsin/v1/snapshot/schedule": {body: "{}"},
		})
		got := run("", "snapshot", "archive", dir+"/node.archive", "--address", n.socketAddress())
		text, _ := os.ReadFile(list)
		return got.code, string(text)
	}
	want := list + "\n" + key + "\n"
	if code, text := archive(strconv.Quote(key), "/never"); code != 0 || text != want {
		t.Errorf("got exit code %d and the list %q, want 0 and %q", code, text, want)
	}
	if info, err := os.Stat(list); err != nil || info.Mode().Perm() != 0o644 {
		t.Errorf("Stat() = %v, %v, want a list that the node can read", info, err)
	}
	if code, text := archive("", key); code != 1 || text != want {
		t.Errorf("without the key, got exit code %d and the list %q, want 1 and %q", code, text, want)
	}
}

func TestSnapshotSaveWarnsIfOnlyTheScheduleEncrypts(t *testing.T) {
	schedule, identity := newEncryptingSchedule(t)
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/snapshot":          {body: string(newBackup(t))},
		"GET /api/tocsin/v1/snapshot/schedule": schedule,
	})
	file, recipient := filepath.Join(t.TempDir(), "backup"), identity.Recipient().String()
	if got := n.run("snapshot", "save", file); got.code != 0 || !strings.Contains(got.err, "not encrypted") || !strings.Contains(got.err, "--recipient "+recipient) {
		t.Errorf("got %+v, want a warning with the schedule's key", got)
	}
	if got := n.run("snapshot", "save", file, "--recipient", recipient); got.code != 0 || got.err != "" {
		t.Errorf("encrypted: got %+v, want no warning", got)
	}
	if err := os.Symlink(file, file+".link"); err != nil {
		t.Fatal(err)
	}
	if got := n.run("snapshot", "save", file+".link"); got.code != 2 || !strings.Contains(got.err, "not a regular file") {
		t.Errorf("link: got %+v, want a usage error", got)
	}
}

func TestInstallRefusesUnfitArchive(t *testing.T) {
	const list, env = "/etc/tocsin/files.list", "/etc/tocsin/tocsin.env"
	for _, c := range []struct {
		name, want string
		listed     []string
		flags      nodearchive.Entry
	}{
		{"incomplete", "lacks files that its node had: /srv/key", []string{list, env, "/srv/key"}, nodearchive.Entry{Path: env}},
		{"linked flags", "snapshot unpack", []string{list, env}, nodearchive.Entry{Path: env, Mode: os.ModeSymlink, Content: []byte("/srv/flags")}},
		{"own unit", "snapshot unpack", []string{list}, nodearchive.Entry{Path: "/etc/systemd/system/alertmanager.service"}},
	} {
		var file bytes.Buffer
		if err := (nodearchive.Archive{{Path: list, Content: nodefiles.FormatList(c.listed)}, c.flags}).Write(&file, backup.Key{}); err != nil {
			t.Fatal(err)
		}
		root := writeFiles(t, "archive", file.String(), "etc/passwd", "root:x:0:0::/:\n", "etc/group", "root:x:0:\n")
		args := []string{"install", "--root", root, "--archive", root + "/archive"}
		got := run("", args...)
		if files, _ := os.ReadDir(root + "/etc"); got.code != 1 || !strings.Contains(got.err, c.want) || len(files) != 2 {
			t.Errorf("%s: got %+v and the files %v, want an error with %q and no change", c.name, got, files, c.want)
		}
		if got := run("", append(args, "--allow-missing-files", "--dry-run")...); (got.code == 0) != (c.name == "incomplete") {
			t.Errorf("%s: with --allow-missing-files, got %+v", c.name, got)
		}
	}
}
