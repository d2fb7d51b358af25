package install_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"tocsin/cmd/internal/install"
)

func plan(t *testing.T, r *fakeMachine, o install.Options, change func(*install.Facts)) install.Plan {
	t.Helper()
	if err := o.Normalize(); err != nil {
		t.Fatal(err)
	}
	facts := threeNodeFacts()
	inspected, err := install.Inspect(t.Context(), &r.machine, &o, "/tmp/tocsin")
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
	r := newFakeMachine(t)
	var first, second outcomes
	if err := install.Run(t.Context(), &r.machine, plan(t, r, threeNodes, nil).Steps, first.report); err != nil {
		t.Fatal(err)
	}
	before := r.tree()
	if err := install.Run(t.Context(), &r.machine, plan(t, r, threeNodes, nil).Steps, second.report); err != nil {
		t.Fatal(err)
	}
	if first.count(install.Applied) != len(first) || second.count(install.Unchanged) != len(second) || len(second) != len(first) {
		t.Errorf("first %v\nsecond %v", first, second)
	}
	if !maps.Equal(before, r.tree()) {
		t.Error("the second install changed something")
	}
	want := `TOCSIN_CLUSTER="--cluster.peer=a:9094 --cluster.peer=b:9094 --cluster.peer=c:9094"`
	if env := r.read(install.EnvFile); !strings.Contains(env, want+"\n") {
		t.Errorf("flags:\n%s\nwant %s", env, want)
	}
	if unit := r.read("/etc/systemd/system/tocsin.service"); !strings.Contains(unit, "ExecStart=/usr/local/bin/tocsin server ") {
		t.Errorf("unit:\n%s", unit)
	}
}

func TestDryRunChangesNothing(t *testing.T) {
	r := newFakeMachine(t)
	before := r.tree()
	var o outcomes
	if err := install.DryRun(t.Context(), &r.machine, plan(t, r, threeNodes, nil).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	if o.count(install.Pending) != len(o) || !maps.Equal(before, r.tree()) || len(r.called) != 0 {
		t.Errorf("%v, called %q", o, r.called)
	}
}

// TestFailedStepRollsBack makes each external command fail in turn.
func TestFailedStepRollsBack(t *testing.T) {
	live := func(f *install.Facts) { f.HasSystemd, f.Firewall = true, install.UFW }
	for _, fails := range []string{
		"systemd-sysusers", "ufw show", "ufw allow 9093", "ufw allow from 10.0.0.3 to any port 9094 proto udp",
		"systemctl enable", "systemctl daemon-reload", "systemctl restart",
	} {
		t.Run(fails, func(t *testing.T) {
			r := newFakeMachine(t)
			r.write(install.ConfigFile, "theirs\n")
			before := r.tree()
			r.failOn = fails
			var o outcomes
			err := install.Run(t.Context(), &r.machine, plan(t, r, threeNodes, live).Steps, o.report)
			if !errors.Is(err, errExit) || o.count(install.Failed) != 1 {
				t.Fatalf("%v: %v", o, err)
			}
			if after := r.tree(); !maps.Equal(before, after) {
				t.Errorf("before: %q\nafter:  %q", keys(before), keys(after))
			}
			for _, c := range r.called {
				if rule, added := strings.CutPrefix(c, "ufw allow"); added && !slices.Contains(r.called, "ufw delete allow"+strings.TrimSuffix(rule, " comment tocsin")) {
					t.Errorf("rule was not removed: %s", c)
				}
			}
		})
	}
}

func keys(m map[string]string) []string { return slices.Sorted(maps.Keys(m)) }

func TestRollbackRestartsService(t *testing.T) {
	r := newFakeMachine(t)
	r.outputs["systemctl show -p ActiveState,ExecMainStartTimestampMonotonic tocsin.service"] = "ActiveState=active\nExecMainStartTimestampMonotonic=1\n"
	r.write("/usr/local/bin/tocsin", "previous binary")
	r.failOn = "systemctl restart"
	var o outcomes
	err := install.Run(t.Context(), &r.machine, plan(t, r, threeNodes, func(f *install.Facts) { f.HasSystemd = true }).Steps, o.report)
	if err == nil || r.read("/usr/local/bin/tocsin") != "previous binary" {
		t.Fatalf("%v, program %q", err, r.read("/usr/local/bin/tocsin"))
	}
	if n := len(r.called); !slices.Equal(r.called[n-2:], []string{"systemctl daemon-reload", "systemctl restart tocsin.service"}) {
		t.Errorf("at the end: %q", r.called)
	}
}

func TestInstallPreservesOperatorFiles(t *testing.T) {
	r := newFakeMachine(t)
	r.write(install.ConfigFile, "mine\n")
	r.write(install.EnvFile, "# mine\nTOCSIN_OPTIONS='--log.level=debug'\nTOCSIN_CLUSTER=\"--cluster.peer=old:9094\"")
	var o outcomes
	if err := install.Run(t.Context(), &r.machine, plan(t, r, threeNodes, nil).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	env := r.read(install.EnvFile)
	if r.read(install.ConfigFile) != "mine\n" || !strings.HasPrefix(env, "# mine\nTOCSIN_OPTIONS='--log.level=debug'\nTOCSIN_CLUSTER=\"--cluster.peer=a") || strings.Contains(env, "old") {
		t.Errorf("configuration %q, flags %q", r.read(install.ConfigFile), env)
	}
	// Without peers, the flags stay.
	if err := install.Run(t.Context(), &r.machine, plan(t, r, install.Options{}, nil).Steps, o.report); err != nil || r.read(install.EnvFile) != env {
		t.Errorf("%v, flags %q", err, r.read(install.EnvFile))
	}
}

func TestDefaultConfigWarning(t *testing.T) {
	r := newFakeMachine(t)
	warns := func() bool {
		return slices.ContainsFunc(plan(t, r, threeNodes, nil).Notes, func(n string) bool { return strings.Contains(n, "no one is notified") })
	}
	r.write(install.DataDir+"/nflog", "an Alertmanager's")
	if !warns() {
		t.Error("no warning without a configuration")
	}
	var o outcomes
	if err := install.Run(t.Context(), &r.machine, plan(t, r, threeNodes, nil).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	if !warns() {
		t.Error("no warning for the default configuration")
	}
	r.write(install.ConfigFile, "theirs\n")
	if warns() {
		t.Error("unexpected warning for a custom configuration")
	}
}

func TestUninstall(t *testing.T) {
	r := newFakeMachine(t)
	var o outcomes
	if err := install.Run(t.Context(), &r.machine, plan(t, r, threeNodes, nil).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	r.write(install.DataDir+"/state.db", "data")
	o = nil
	if err := install.Run(t.Context(), &r.machine, install.PlanUninstall(install.UninstallOptions{}, threeNodeFacts(), docs).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	if r.read(install.DataDir+"/state.db") != "data" || r.read(install.ConfigFile) == "" {
		t.Error("data is gone")
	}
	for path := range r.tree() {
		if strings.Contains(path, "tocsin") && !strings.HasPrefix(path, install.ConfigDir) && !strings.HasPrefix(path, install.DataDir) {
			t.Errorf("%s is left", path)
		}
	}
	if err := install.Run(t.Context(), &r.machine, install.PlanUninstall(install.UninstallOptions{Purge: true}, threeNodeFacts(), docs).Steps, o.report); err != nil {
		t.Fatal(err)
	}
	for path := range r.tree() {
		if strings.Contains(path, "tocsin") {
			t.Errorf("%s is left after a purge", path)
		}
	}
}

func TestInstallCopiesJoinToken(t *testing.T) {
	r := newFakeMachine(t)
	o := threeNodes
	o.Token = "secret\n"
	p := plan(t, r, o, nil)
	for _, s := range p.Steps {
		if strings.Contains(s.String(), "secret") {
			t.Errorf("a step reveals the token: %s", s)
		}
	}
	var out outcomes
	if err := install.Run(t.Context(), &r.machine, p.Steps, out.report); err != nil {
		t.Fatal(err)
	}
	if r.read(install.TokenFile) != "secret\n" || !strings.Contains(r.read(install.EnvFile), "--cluster.join-token-file="+install.TokenFile) {
		t.Errorf("token %q, flags %q", r.read(install.TokenFile), r.read(install.EnvFile))
	}
	if mode := r.tree()[install.TokenFile]; !strings.HasPrefix(mode, "-rw-r-----") {
		t.Errorf("the token's mode is %s", mode)
	}
}

func TestOptionsNormalize(t *testing.T) {
	for name, o := range map[string]install.Options{
		"a shell in a name":     {Peers: []string{"a$(id)"}},
		"a space in a name":     {Peers: []string{"a b"}},
		"a specifier in a name": {Peers: []string{"%H"}},
		"no port":               {Peers: []string{"a:http"}},
		"a name to advertise":   {Peers: []string{"a"}, Advertise: "b"},
		"a URL":                 {Peers: []string{"http://a:9094"}},
	} {
		if err := o.Normalize(); !errors.Is(err, install.ErrInvalidOptions) {
			t.Errorf("%s: %v", name, err)
		}
	}
	o := install.Options{Peers: []string{"a", "10.0.0.1", "fd00::1", "[fd00::1]:9094", "b:1"}}
	if err := o.Normalize(); err != nil || !slices.Equal(o.Peers, []string{"a:9094", "10.0.0.1:9094", "[fd00::1]:9094", "b:1"}) {
		t.Errorf("%q, %v", o.Peers, err)
	}
}

// A mistyped --root must not be populated.
func TestInspectRejectsEmptyRoot(t *testing.T) {
	m := &install.Machine{Root: t.TempDir()}
	_, err := install.Inspect(t.Context(), m, &install.Options{}, "/usr/bin/tocsin")
	if err == nil || !strings.Contains(err.Error(), "has no /etc/passwd") || !strings.Contains(err.Error(), m.Root) {
		t.Errorf("empty directory: %v", err)
	}
}
