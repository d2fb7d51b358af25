//go:build unix

package cli_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"tocsin/httpapi/apitypes"
)

// outputFixture has a node, and each command that writes to a path of the user's choice.
type outputFixture struct {
	t *testing.T
	// dir has the node's files.
	dir, address string
	commands     map[string][]string // by the kind of their output
}

func newOutputFixture(t *testing.T) *outputFixture {
	const config = "route: {receiver: a}\nreceivers: [{name: a}]\n"
	dir, _ := filepath.EvalSymlinks(writeFiles(t, "am.yml", config, "pager.key", "made-up-key", "empty.tmpl", ""))
	needed, _ := json.Marshal(apitypes.NodeFiles{Paths: []string{dir + "/am.yml", dir + "/empty.tmpl"}, List: dir + "/files.list", UID: os.Geteuid()})
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/snapshot":          {body: string(newBackup(t))},
		"GET /api/tocsin/v1/snapshot/schedule": {body: "{}"},
		"GET /api/tocsin/v1/files":             {body: string(needed)},
	})
	return &outputFixture{t: t, dir: dir, address: n.socketAddress(), commands: map[string][]string{
		"backup":  {"snapshot", "save"},
		"archive": {"snapshot", "archive"},
	}}
}

// write runs the command for a kind of file, and returns its exit code and error output.
func (f *outputFixture) write(kind, path string, flags ...string) (int, string) {
	got := run("", slices.Concat(f.commands[kind], []string{path, "--address", f.address}, flags)...)
	return got.code, got.err
}

func (f *outputFixture) mustWrite(kind, path string, flags ...string) {
	f.t.Helper()
	if code, message := f.write(kind, path, flags...); code != 0 {
		f.t.Fatalf("write the %s to %s: exit code %d: %s", kind, path, code, message)
	}
}

// describeFile returns the mode of a path, and the mode and content of the regular file that it leads to.
func describeFile(path string) string {
	own, _ := os.Lstat(path)
	target, err := os.Stat(path)
	if err != nil || !target.Mode().IsRegular() {
		return fmt.Sprint(own.Mode(), err)
	}
	content, _ := os.ReadFile(path)
	return fmt.Sprint(own.Mode(), target.Mode(), content)
}

func TestCommandsReplaceOnlyTheirOwnKindOfFile(t *testing.T) {
	f := newOutputFixture(t)
	for kind := range f.commands {
		f.mustWrite(kind, f.dir+"/"+kind)
	}
	if err := syscall.Mkfifo(f.dir+"/pipe", 0o600); err != nil { // it stands in for a device
		t.Fatal(err)
	}
	for kind := range f.commands {
		link, dangling := kind+".link", kind+".dangling"
		for name, target := range map[string]string{link: kind, dangling: "missing"} {
			if err := os.Symlink(target, f.dir+"/"+name); err != nil {
				t.Fatal(err)
			}
		}
		refusals := map[string]string{
			link: "not a regular file", dangling: "not a regular file", "pipe": "not a regular file", ".": "not a regular file",
			"am.yml": "exists, and is not", "pager.key": "exists, and is not",
		}
		for other := range f.commands {
			if other != kind {
				refusals[other] = "exists, and is not"
			}
		}
		for name, want := range refusals {
			path := f.dir + "/" + name
			before := describeFile(path)
			if code, message := f.write(kind, path); code == 0 || !strings.Contains(message, want) || describeFile(path) != before {
				t.Errorf("%s to %s: exit code %d with %q, want %q and no change", kind, name, code, message, want)
			}
		}
		f.mustWrite(kind, f.dir+"/"+kind)
	}
	if code, message := f.write("archive", f.dir+"/empty.tmpl"); code == 0 || !strings.Contains(message, "one of the files to archive") {
		t.Errorf("archive to an empty file of the node: exit code %d with %q, want a refusal", code, message)
	}
	if err := os.Rename(f.dir+"/pager.key", f.dir+"/files.list"); err != nil {
		t.Fatal(err)
	}
	if code, message := f.write("archive", f.dir+"/archive"); code == 0 || !strings.Contains(message, "is not a list of files") {
		t.Errorf("archive with a secret in place of the list: exit code %d with %q, want a refusal", code, message)
	}
}

// A nightly job writes to one name, which somebody may have created to mount it.
func TestCommandsReplacePlaceholdersAndEncryptedFiles(t *testing.T) {
	f := newOutputFixture(t)
	_, identity := newEncryptingSchedule(t)
	for kind := range f.commands {
		path := filepath.Join(writeFiles(t, "out", "\n"), "out")
		f.mustWrite(kind, path)
		f.mustWrite(kind, path, "--recipient", identity.Recipient().String())
		f.mustWrite(kind, path)
	}
}
