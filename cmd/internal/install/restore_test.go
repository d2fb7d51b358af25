package install_test

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"tocsin/cmd/internal/install"
	"tocsin/cmd/internal/nodearchive"
	"tocsin/cmd/internal/nodefiles"
)

const (
	listFile = install.ConfigDir + "/" + nodefiles.ListName
	keyFile  = "/srv/secrets/pager.key"
)

func newArchive() nodearchive.Archive {
	file := func(path, group, text string) nodearchive.Entry {
		return nodearchive.Entry{Path: path, Mode: 0o640, Owner: "root", Group: group, Content: []byte(text)}
	}
	a := nodearchive.Archive{
		file(listFile, "root", ""),
		file(install.ConfigFile, "tocsin", "route: {receiver: a}"),
		file(install.TokenFile, "tocsin", "old token"),
		{Path: install.ConfigDir + "/key", Mode: fs.ModeSymlink | 0o777, Owner: "root", Group: "root", Content: []byte("../.." + keyFile)},
		file(install.EnvFile, "tocsin", "TOCSIN_CLUSTER=\"--cluster.peer=old:9094\"\nTOCSIN_OPTIONS=--web.external-url=https://alerts.example.com\n"),
		file(keyFile, "prometheus", "secret"),
	}
	a[0].Content = nodefiles.FormatList(a.Paths())
	return a
}

// newRestoreTarget returns a machine that has the package's defaults, the group of the secret, and a node's data.
func newRestoreTarget(t *testing.T) *fakeMachine {
	t.Helper()
	fake := newFakeMachine(t)
	if err := install.Run(t.Context(), &fake.machine, plan(t, fake, install.Options{NoStart: true}, nil).Steps, new(outcomes).report); err != nil {
		t.Fatal(err)
	}
	fake.write("/etc/group", fake.read("/etc/group")+"prometheus:x:992:\n")
	fake.write(install.DataDir+"/node.json", "old node")
	fake.write(install.DataDir+"/backups/a.snapshot", "")
	for _, path := range []string{install.DataDir + "/node.json", "/etc/group"} { // whatever the umask is
		if err := os.Chmod(fake.machine.Root+path, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return fake
}

func restore(t *testing.T, fake *fakeMachine, run func(steps []install.Step, report install.ReportFunc) error) (outcomes, error) {
	t.Helper()
	o := install.Options{Peers: []string{"a:9094", "b:9094"}, Token: "new token"}
	facts, err := install.Inspect(t.Context(), &fake.machine, &o, "/tmp/tocsin")
	if err != nil {
		t.Fatal(err)
	}
	facts.HasSystemd = true
	files, err := install.InspectArchive(&fake.machine, newArchive(), install.Account, false)
	if err != nil {
		return nil, err
	}
	data := &install.RestoredData{Backup: "the backup", Dir: t.TempDir()}
	if err := os.WriteFile(data.Dir+"/node.json", []byte("restored node"), 0o600); err != nil {
		t.Fatal(err)
	}
	var got outcomes
	err = run(install.PlanRestore(o, facts, install.Restore{Files: &files, Data: data}, []byte("binary"), docs).Steps, got.report)
	return got, err
}

func (fake *fakeMachine) runSteps(steps []install.Step, report install.ReportFunc) error {
	return install.Run(fake.t.Context(), &fake.machine, steps, report)
}

func TestRestore(t *testing.T) {
	fake := newRestoreTarget(t)
	before := fake.tree()
	_, err := restore(t, fake, func(steps []install.Step, report install.ReportFunc) error {
		return install.DryRun(t.Context(), &fake.machine, steps, report)
	})
	if err != nil || !maps.Equal(fake.tree(), before) {
		t.Fatalf("a dry run failed (%v), or changed the machine", err)
	}

	if _, err := restore(t, fake, fake.runSteps); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		keyFile: "secret", install.ConfigFile: "receiver: a", install.TokenFile: "new token", listFile: keyFile,
		install.EnvFile:                "peer=b:9094 --cluster.join-token-file=/etc/tocsin/join-token\"\nTOCSIN_OPTIONS=--web.external-url",
		install.DataDir + "/node.json": "restored node", install.DataDir + "/backups/a.snapshot": "",
	} {
		if got := fake.read(path); !strings.Contains(got, want) {
			t.Errorf("%s has %q, want %q", path, got, want)
		}
	}
	if !slices.ContainsFunc(fake.commands, func(c string) bool { return strings.HasSuffix(c, "--add tocsin -- prometheus") }) {
		t.Errorf("the commands %q don't add the service to the secret's group", fake.commands)
	}

	fake.write("/etc/group", strings.Replace(fake.read("/etc/group"), "992:", "992:tocsin", 1))
	fake.write(install.DataDir+"/node.json", "the node has run")
	fake.unit = "UnitFileState=enabled"
	if got, err := restore(t, fake, fake.runSteps); err != nil || got.count(install.Applied) != 1 || fake.read(install.DataDir+"/node.json") != "the node has run" {
		t.Errorf("repeated: got %q and %v, want only the start of the service", got, err)
	}
}

func TestFailedRestoreIsRolledBack(t *testing.T) {
	fake := newRestoreTarget(t)
	before := fake.tree()
	fake.failOn = "systemctl restart"
	if got, err := restore(t, fake, fake.runSteps); !errors.Is(err, errExit) || got.count(install.RollbackFailed) > 0 {
		t.Fatalf("got %q and %v, want a failure and a rollback", got, err)
	}
	if after := fake.tree(); !maps.Equal(after, before) {
		t.Errorf("the machine has %q\nwant %q", after, before)
	}
}

func TestInspectArchiveRefuses(t *testing.T) {
	for want, prepare := range map[string]func(*fakeMachine) error{
		"differ from those in the archive:\n  " + keyFile: func(fake *fakeMachine) error { fake.write(keyFile, "newer"); return nil },
		"differ from those in the archive:\n  " + install.EnvFile: func(fake *fakeMachine) error {
			fake.write(install.EnvFile, "TOCSIN_OPTIONS=--log.level=debug\n")
			return nil
		},
		"is not a file": func(fake *fakeMachine) error { return os.MkdirAll(fake.machine.Root+keyFile, 0o700) },
		"srv is a link": func(fake *fakeMachine) error { return os.Symlink("etc", fake.machine.Root+"/srv") },
	} {
		fake := newRestoreTarget(t)
		if err := prepare(fake); err != nil {
			t.Fatal(err)
		}
		if _, err := install.InspectArchive(&fake.machine, newArchive(), install.Account, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("InspectArchive() = %v, want an error with %q", err, want)
		}
		if _, err := install.InspectArchive(&fake.machine, newArchive(), install.Account, true); (err == nil) != strings.HasPrefix(want, "differ") {
			t.Errorf("%q: with overwrite, InspectArchive() = %v", want, err)
		}
	}
}

// Unpacking again, to get a lost file back, must not bring back the old machine's peers and token.
func TestUnpackKeepsNewerClusterSettings(t *testing.T) {
	fake := newRestoreTarget(t)
	if _, err := restore(t, fake, fake.runSteps); err != nil {
		t.Fatal(err)
	}
	before := fake.tree()
	err := os.Remove(fake.machine.Root + keyFile)
	u, inspectErr := install.InspectArchive(&fake.machine, newArchive(), install.Account, false)
	if err := errors.Join(err, inspectErr, fake.runSteps(u.Plan().Steps, new(outcomes).report)); err != nil {
		t.Fatal(err)
	}
	if after := fake.tree(); !maps.Equal(after, before) {
		t.Errorf("the machine has %q\nwant %q", after, before)
	}
}
