package install_test

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tocsin/cmd/internal/install"
)

// fakeMachine is a temporary root directory whose external commands are only recorded.
type fakeMachine struct {
	t        *testing.T
	machine  install.Machine
	commands []string
	// failOn, if not empty, makes every command line that contains it fail.
	failOn string
	// unit is the output of `systemctl show`.
	unit string
}

var errExit = errors.New("exit status 1")

func newFakeMachine(t *testing.T) *fakeMachine {
	t.Helper()
	fake := &fakeMachine{t: t}
	fake.machine.Root, fake.machine.Exec = t.TempDir(), fake.exec
	fake.write("/etc/passwd", "root:x:0:0::/:\n")
	fake.write("/etc/group", "root:x:0:\n")
	return fake
}

func (fake *fakeMachine) write(path, text string) {
	fake.t.Helper()
	hostPath := filepath.Join(fake.machine.Root, path)
	if err := errors.Join(os.MkdirAll(filepath.Dir(hostPath), 0o755), os.WriteFile(hostPath, []byte(text), 0o644)); err != nil {
		fake.t.Fatal(err)
	}
}

func (fake *fakeMachine) read(path string) string {
	fake.t.Helper()
	text, err := os.ReadFile(filepath.Join(fake.machine.Root, path))
	if err != nil {
		fake.t.Fatal(err)
	}
	return string(text)
}

// exec fakes the machine's external commands.
func (fake *fakeMachine) exec(_ context.Context, name string, args ...string) (string, error) {
	line := strings.Join(append([]string{name}, args...), " ")
	fake.commands = append(fake.commands, line)
	if fake.failOn != "" && strings.Contains(line, fake.failOn) {
		return "", errExit
	}
	switch name {
	case "systemd-sysusers":
		fake.write("/etc/passwd", "root:x:0:0::/:\ntocsin:x:990:991::/:\n")
		fake.write("/etc/group", "root:x:0:\ntocsin:x:991:\n")
	case "userdel":
		fake.write("/etc/passwd", "root:x:0:0::/:\n")
		fake.write("/etc/group", "root:x:0:\n")
	}
	if strings.HasPrefix(line, "systemctl show") {
		return fake.unit, nil
	}
	return "", nil
}

// tree returns the mode and contents of every file under the root.
func (fake *fakeMachine) tree() map[string]string {
	fake.t.Helper()
	out := map[string]string{}
	err := filepath.WalkDir(fake.machine.Root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		text := ""
		if !d.IsDir() {
			b, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			text = string(b)
		}
		out[strings.TrimPrefix(path, fake.machine.Root)] = info.Mode().String() + " " + text
		return nil
	})
	if err != nil {
		fake.t.Fatal(err)
	}
	return out
}

// outcomes collects reported outcomes.
type outcomes []install.Outcome

func (o *outcomes) report(_ install.Step, outcome install.Outcome, _ error) { *o = append(*o, outcome) }

func (o outcomes) count(outcome install.Outcome) int {
	return len(slices.DeleteFunc(slices.Clone(o), func(x install.Outcome) bool { return x != outcome }))
}

var docs = []install.Doc{
	{Kind: install.ManPage, Name: "tocsin.1", Text: []byte(".TH TOCSIN 1\n")},
	{Kind: install.ZshCompletion, Name: "_tocsin", Text: []byte("#compdef tocsin\n")},
}

// threeNodeFacts returns the facts of the second of three machines.
func threeNodeFacts() install.Facts {
	facts := install.Facts{Layout: install.LocalLayout(), Resolved: map[string][]netip.Addr{}}
	for name, ip := range map[string]string{"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3"} {
		facts.Resolved[name] = []netip.Addr{netip.MustParseAddr(ip)}
	}
	facts.Addresses = []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("10.0.0.2")}
	return facts
}
