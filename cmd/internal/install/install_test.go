package install_test

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tocsin/cmd/internal/install"
)

func plan(t *testing.T, fake *fakeMachine, o install.Options, change func(*install.Facts)) install.Plan {
	t.Helper()
	if err := o.Normalize(); err != nil {
		t.Fatal(err)
	}
	facts := threeNodeFacts()
	inspected, err := install.Inspect(t.Context(), &fake.machine, &o, "/tmp/tocsin")
	if err != nil {
		t.Fatal(err)
	}
	facts.Env, facts.HasData, facts.DefaultConfig = inspected.Env, inspected.HasData, inspected.DefaultConfig
	if change != nil {
		change(&facts)
	}
	return install.PlanInstall(o, facts, []byte("program"), docs)
}

var threeNodes = install.Options{Peers: []string{"a", "b:9094", "c"}}

func TestInstallIsIdempotent(t *testing.T) {
	fake := newFakeMachine(t)
	var first, second outcomes
	if err := install.Run(t.Context(), &fake.machine, plan(t, fake, threeNodes, nil).Steps, first.report); err != nil {
		t.Fatal(err)
	}
	before := fake.tree()
	if err := install.Run(t.Context(), &fake.machine, plan(t, fake, threeNodes, nil).Steps, second.report); err != nil {
		t.Fatal(err)
	}
	if first.count(install.Applied) != len(first) || second.count(install.Unchanged) != len(second) || len(second) != len(first) {
		t.Errorf("outcomes of the first run = %v, want all done\noutcomes of the second run = %v, want all unchanged", first, second)
	}
	if !maps.Equal(before, fake.tree()) {
		t.Error("the second install changed something")
	}
	want := `TOCSIN_CLUSTER="--cluster.peer=a:9094 --cluster.peer=b:9094 --cluster.peer=c:9094"`
	if env := fake.read(install.EnvFile); !strings.Contains(env, want+"\n") {
		t.Errorf("flags:\n%s\nwant %s", env, want)
	}
	if unit := fake.read("/etc/systemd/system/tocsin.service"); !strings.Contains(unit, "ExecStart=/usr/local/bin/tocsin server ") {
		t.Errorf("unit:\n%s, want ExecStart to run the installed binary", unit)
	}
}

// Without the setgid bit, the service cannot read a file with mode 0640 that root has copied.
func TestConfigDirPassesOnItsGroup(t *testing.T) {
	fake := newFakeMachine(t)
	fake.write(install.ConfigFile, "route: {receiver: ops}\n")
	if err := os.Chmod(filepath.Join(fake.machine.Root, install.ConfigDir), 0o750); err != nil {
		t.Fatal(err)
	}
	if err := install.Run(t.Context(), &fake.machine, plan(t, fake, threeNodes, nil).Steps, new(outcomes).report); err != nil {
		t.Fatal(err)
	}
	if got, want := fake.tree()[install.ConfigDir], "dgrwxr-x--- "; got != want {
		t.Errorf("mode of %s = %q, want %q", install.ConfigDir, got, want)
	}
}

func TestDryRunChangesNothing(t *testing.T) {
	fake := newFakeMachine(t)
	before := fake.tree()
	var o outcomes
	if err := install.DryRun(t.Context(), &fake.machine, plan(t, fake, threeNodes, nil).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	if o.count(install.Pending) != len(o) || !maps.Equal(before, fake.tree()) || len(fake.commands) != 0 {
		t.Errorf("outcomes = %v, commands = %q; want all pending, no commands and no changed files", o, fake.commands)
	}
}

func TestAPIPortIsLeftToTheOperator(t *testing.T) {
	for firewall, wantCommand := range map[install.Firewall]string{
		install.UFW:       "ufw allow from ADDRESS to any port 9093 proto tcp",
		install.Firewalld: `source address="ADDRESS" port port="9093"`,
	} {
		for _, o := range []install.Options{threeNodes, {}} {
			fake := newFakeMachine(t)
			p := plan(t, fake, o, func(f *install.Facts) { f.Firewall = firewall })
			if err := install.Run(t.Context(), &fake.machine, p.Steps, new(outcomes).report); err != nil {
				t.Fatal(err)
			}
			commands := strings.Join(fake.commands, "\n")
			if strings.Contains(commands, "9093") || strings.Contains(commands, "9094") != (len(o.Peers) > 0) {
				t.Errorf("%s with the peers %q: want only rules for the peers' port 9094, got:\n%s", firewall, o.Peers, commands)
			}
			if !strings.Contains(strings.Join(p.Notes, "\n"), wantCommand) {
				t.Errorf("%s: notes = %q, want the command %s", firewall, p.Notes, wantCommand)
			}
		}
	}
}

// TestFailedStepRollsBack makes each external command fail in turn.
func TestFailedStepRollsBack(t *testing.T) {
	withSystemdAndUFW := func(f *install.Facts) { f.HasSystemd, f.Firewall = true, install.UFW }
	for _, failingCommand := range []string{
		"systemd-sysusers", "ufw show", "ufw allow from 10.0.0.3 to any port 9094 proto udp",
		"systemctl enable", "systemctl daemon-reload", "systemctl restart",
	} {
		t.Run(failingCommand, func(t *testing.T) {
			fake := newFakeMachine(t)
			fake.write(install.ConfigFile, "theirs\n")
			before := fake.tree()
			fake.failOn = failingCommand
			var o outcomes
			err := install.Run(t.Context(), &fake.machine, plan(t, fake, threeNodes, withSystemdAndUFW).Steps, o.report)
			if !errors.Is(err, errExit) || o.count(install.Failed) != 1 {
				t.Fatalf("outcomes = %v, error = %v; want one step to fail with the command's error", o, err)
			}
			if after := fake.tree(); !maps.Equal(before, after) {
				t.Errorf("the rollback did not restore the files\nbefore: %q\nafter:  %q", keys(before), keys(after))
			}
			for _, c := range fake.commands {
				if rule, added := strings.CutPrefix(c, "ufw allow"); added && !slices.Contains(fake.commands, "ufw delete allow"+strings.TrimSuffix(rule, " comment tocsin")) {
					t.Errorf("rule was not removed: %s", c)
				}
			}
		})
	}
}

func keys(m map[string]string) []string { return slices.Sorted(maps.Keys(m)) }

// systemd restarts a service that has failed, which would create its data directory again.
func TestRollbackStopsServiceFirst(t *testing.T) {
	fake := newFakeMachine(t)
	fake.failOn = "systemctl restart"
	var o outcomes
	err := install.Run(t.Context(), &fake.machine, plan(t, fake, threeNodes, func(f *install.Facts) { f.HasSystemd = true }).Steps, o.report)
	before, _, isDisabled := strings.Cut(strings.Join(fake.commands, "\n"), "systemctl disable")
	if err == nil || !isDisabled || !strings.Contains(before, "systemctl stop") {
		t.Errorf("error = %v, commands = %q; want an error, and a stop before the earlier steps are rolled back", err, fake.commands)
	}
}

func TestRollbackRestartsService(t *testing.T) {
	fake := newFakeMachine(t)
	fake.unit = "ActiveState=active\nExecMainStartTimestampMonotonic=1\n"
	fake.write("/usr/local/bin/tocsin", "previous binary")
	fake.failOn = "systemctl restart"
	var o outcomes
	err := install.Run(t.Context(), &fake.machine, plan(t, fake, threeNodes, func(f *install.Facts) { f.HasSystemd = true }).Steps, o.report)
	if err == nil || fake.read("/usr/local/bin/tocsin") != "previous binary" {
		t.Fatalf("error = %v, binary = %q; want an error and the previous binary", err, fake.read("/usr/local/bin/tocsin"))
	}
	if n := len(fake.commands); !slices.Equal(fake.commands[n-3:], []string{"systemctl daemon-reload", "systemctl reset-failed -- tocsin.service", "systemctl restart -- tocsin.service"}) {
		t.Errorf("commands = %q, want them to end with a reload and a restart", fake.commands)
	}
}

func TestInstallPreservesOperatorFiles(t *testing.T) {
	fake := newFakeMachine(t)
	fake.write(install.ConfigFile, "mine\n")
	fake.write(install.EnvFile, "# mine\nTOCSIN_OPTIONS='--log.level=debug'\nTOCSIN_CLUSTER=\"--cluster.peer=old:9094\"")
	var o outcomes
	if err := install.Run(t.Context(), &fake.machine, plan(t, fake, threeNodes, nil).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	env := fake.read(install.EnvFile)
	if fake.read(install.ConfigFile) != "mine\n" || !strings.HasPrefix(env, "# mine\nTOCSIN_OPTIONS='--log.level=debug'\nTOCSIN_CLUSTER=\"--cluster.peer=a") || strings.Contains(env, "old") {
		t.Errorf("configuration %q, flags %q; want both files preserved, except for the cluster flags", fake.read(install.ConfigFile), env)
	}
	// Without peers, the flags stay.
	if err := install.Run(t.Context(), &fake.machine, plan(t, fake, install.Options{}, nil).Steps, o.report); err != nil || fake.read(install.EnvFile) != env {
		t.Errorf("install without peers: error = %v, flags = %q; want the flags unchanged", err, fake.read(install.EnvFile))
	}
}

func TestDefaultConfigWarning(t *testing.T) {
	fake := newFakeMachine(t)
	warns := func() bool {
		return slices.ContainsFunc(plan(t, fake, threeNodes, nil).Notes, func(n string) bool { return strings.Contains(n, "no one is notified") })
	}
	fake.write(install.DataDir+"/nflog", "an Alertmanager's")
	if !warns() {
		t.Error("no warning without a configuration")
	}
	var o outcomes
	if err := install.Run(t.Context(), &fake.machine, plan(t, fake, threeNodes, nil).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	if !warns() {
		t.Error("no warning for the default configuration")
	}
	fake.write(install.ConfigFile, "theirs\n")
	if warns() {
		t.Error("unexpected warning for a custom configuration")
	}
}

func TestUninstall(t *testing.T) {
	fake := newFakeMachine(t)
	var o outcomes
	if err := install.Run(t.Context(), &fake.machine, plan(t, fake, threeNodes, nil).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	fake.write(install.DataDir+"/state.db", "data")
	o = nil
	if err := install.Run(t.Context(), &fake.machine, install.PlanUninstall(install.UninstallOptions{}, threeNodeFacts(), docs).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	if fake.read(install.DataDir+"/state.db") != "data" || fake.read(install.ConfigFile) == "" {
		t.Error("uninstall removed the data or the configuration")
	}
	for path := range fake.tree() {
		if strings.Contains(path, "tocsin") && !strings.HasPrefix(path, install.ConfigDir) && !strings.HasPrefix(path, install.DataDir) {
			t.Errorf("%s is left", path)
		}
	}
	if err := install.Run(t.Context(), &fake.machine, install.PlanUninstall(install.UninstallOptions{Purge: true}, threeNodeFacts(), docs).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	for path := range fake.tree() {
		if strings.Contains(path, "tocsin") {
			t.Errorf("%s is left after a purge", path)
		}
	}
}

func TestInstallCopiesJoinToken(t *testing.T) {
	fake := newFakeMachine(t)
	o := threeNodes
	o.Token = "secret\n"
	p := plan(t, fake, o, nil)
	for _, s := range p.Steps {
		if strings.Contains(s.String(), "secret") {
			t.Errorf("a step reveals the token: %s", s)
		}
	}
	var out outcomes
	if err := install.Run(t.Context(), &fake.machine, p.Steps, out.report); err != nil {
		t.Fatal(err)
	}
	if fake.read(install.TokenFile) != "secret\n" || !strings.Contains(fake.read(install.EnvFile), "--cluster.join-token-file="+install.TokenFile) {
		t.Errorf("token %q, flags %q; want the token copied and named in the flags", fake.read(install.TokenFile), fake.read(install.EnvFile))
	}
	if mode := fake.tree()[install.TokenFile]; !strings.HasPrefix(mode, "-rw-r-----") {
		t.Errorf("the token's mode is %s, want 0640", mode)
	}
}

func TestInstallReplacesOnlyTheGivenFlags(t *testing.T) {
	const (
		peer      = "--cluster.peer=a:9094"
		advertise = " --cluster.advertise-address=10.0.0.1:9094"
		token     = " --cluster.join-token-file=" + install.TokenFile
	)
	for name, c := range map[string]struct {
		before  string
		options install.Options
		want    string
	}{
		"token on a new machine": {"", install.Options{Token: "t"}, token[1:]},
		"token":                  {peer + advertise, install.Options{Token: "t"}, peer + advertise + token},
		"peers":                  {"--cluster.peer=x:1 --cluster.peer y:1" + advertise + token, install.Options{Peers: []string{"a"}}, peer + advertise + token},
		"advertise address":      {peer + " --cluster.advertise-address=10.9.9.9:1" + token, install.Options{Advertise: "10.0.0.1"}, peer + advertise + token},
	} {
		fake := newFakeMachine(t)
		fake.write(install.EnvFile, `TOCSIN_CLUSTER="`+c.before+`"`)
		var o outcomes
		if err := install.Run(t.Context(), &fake.machine, plan(t, fake, c.options, nil).Steps, o.report); err != nil {
			t.Fatal(err)
		}
		if got, want := fake.read(install.EnvFile), `TOCSIN_CLUSTER="`+c.want+`"`; got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestOptionsNormalize(t *testing.T) {
	for name, o := range map[string]install.Options{
		"shell substitution in a peer":   {Peers: []string{"a$(id)"}},
		"space in a peer":                {Peers: []string{"a b"}},
		"systemd specifier in a peer":    {Peers: []string{"%H"}},
		"non-numeric port":               {Peers: []string{"a:http"}},
		"host name as advertise address": {Peers: []string{"a"}, Advertise: "b"},
		"URL as a peer":                  {Peers: []string{"http://a:9094"}},
	} {
		if err := o.Normalize(); !errors.Is(err, install.ErrInvalidOptions) {
			t.Errorf("%s: %v, want ErrInvalidOptions", name, err)
		}
	}
	o := install.Options{Peers: []string{"a", "10.0.0.1", "fd00::1", "[fd00::1]:9094", "b:1"}}
	if err := o.Normalize(); err != nil || !slices.Equal(o.Peers, []string{"a:9094", "10.0.0.1:9094", "[fd00::1]:9094", "b:1"}) {
		t.Errorf("Peers = %q, error = %v; want default ports added and the duplicate removed", o.Peers, err)
	}
}

// A mistyped --root must not be populated.
func TestInspectRejectsEmptyRoot(t *testing.T) {
	m := &install.Machine{Root: t.TempDir()}
	_, err := install.Inspect(t.Context(), m, &install.Options{}, "/usr/bin/tocsin")
	if err == nil || !strings.Contains(err.Error(), "has no /etc/passwd") || !strings.Contains(err.Error(), m.Root) {
		t.Errorf("empty directory: %v, want an error about /etc/passwd", err)
	}
}

// Whoever gets the ID of a deleted account can read the secrets in a directory that was left behind.
func TestPurgeKeepsTheAccountOfAnotherDataDirectory(t *testing.T) {
	for env, wantKept := range map[string]bool{
		`TOCSIN_OPTIONS="--storage.path=/data --log.level=debug"`:              true,
		`TOCSIN_OPTIONS="--storage.path='/data'"`:                              true,
		`OTHER="--storage.path=/data"`:                                         false,
		`TOCSIN_OPTIONS='--storage.path /data/'`:                               true,
		`TOCSIN_OPTIONS="--storage.path=/data --storage.path=/var/lib/tocsin"`: false,
		`# TOCSIN_OPTIONS="--storage.path=/data"`:                              false,
	} {
		f := threeNodeFacts()
		f.Env = env
		p := install.PlanUninstall(install.UninstallOptions{Purge: true}, f, docs)
		removesAccount := strings.Contains(p.Steps[len(p.Steps)-1].String(), "user")
		if isNamed := strings.Contains(strings.Join(p.Notes, "\n"), "/data is kept"); removesAccount == wantKept || isNamed != wantKept {
			t.Errorf("%s: the plan ends with %q, and has the notes %q", env, p.Steps[len(p.Steps)-1], p.Notes)
		}
	}
}

// Some callers run a step without asking whether it is done.
func TestFileStepLeavesLinksAlone(t *testing.T) {
	m := &install.Machine{Root: t.TempDir()}
	if err := os.Symlink("elsewhere", m.Path("/link")); err != nil {
		t.Fatal(err)
	}
	_, err := install.FileStep(install.File{Path: "/link", Mode: 0o640, Text: []byte("new")}).Do(t.Context(), m)
	if target, _ := os.Readlink(m.Path("/link")); err == nil || target != "elsewhere" {
		t.Errorf("Do() = %v, and the link leads to %q; want an error, and no change", err, target)
	}
}
