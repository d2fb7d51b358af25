package proof

import (
	"context"
	"crypto/rand"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

// TestErrorsNeverRemoveSecrets damages a file with a secret in several ways.
func TestErrorsNeverRemoveSecrets(t *testing.T) {
	if err := config.InitMode(config.ModeDefault, nil); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "key")
	write := func(configWithKey string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(configWithKey), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const key = "7b1c92f04ad84e6fb3350d9ea8c6f217"
	withKeyFile := []byte("route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key_file: " + path + "}]}]\n")
	var cp configProof
	update := func(configWithKey []byte) {
		cp.update(&model.ConfigVersion{YAML: configWithKey}, "", slog.New(slog.DiscardHandler))
	}

	update(withKeyFile)
	if cp.proof != nil {
		t.Fatal("got a proof before the key file exists, want none")
	}
	write(key)
	update(withKeyFile)
	for name, destroy := range map[string]func(){
		"truncated": func() { write(key[:9]) },
		"empty":     func() { write("") },
		"deleted":   func() { os.Remove(path) },
	} {
		destroy()
		update(withKeyFile)
		if p := cp.proof; p == nil || len(p.Secrets) != 1 || !p.Sensitive {
			t.Errorf("%s key file: proof = %v, want it to keep its one secret", name, p)
		}
	}
	update([]byte("route: {"))
	if p := cp.proof; len(p.Secrets) != 1 {
		t.Errorf("invalid YAML: proof = %v, want it to keep its one secret", p)
	}

	noSecrets := []byte("route: {receiver: r}\nreceivers: [{name: r}]\n")
	update(noSecrets)
	if p := cp.proof; p.Sensitive || len(p.Secrets) != 0 {
		t.Errorf("version without secrets: proof = %v, want an empty proof", p)
	}
	os.Remove(path)
	if update(withKeyFile); !cp.proof.Sensitive {
		t.Error("version with an unreadable secret: Sensitive = false, want true")
	}
}

// TestRunTracksChanges starts without a cluster, then joins one, and then changes the file.
func TestRunTracksChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const first, second = "7b1c92f04ad84e6fb3350d9ea8c6f217", "c40d1ea97f3b42d58a6e20f7b91c5d38"
		configWithKey := func(key string) string {
			return "route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key: " + key + "}]}]\n"
		}
		fixture := newProofFixture(t, configWithKey(first))
		p := &Tracker{files: config.Paths{Main: fixture.file}, machine: fixture.log.Machine, log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx) }()
		defer func() { cancel(); <-done }()
		expectProofs := func(when, active, file string) {
			t.Helper()
			synctest.Wait()
			a, f := p.Proofs()
			if active == "" && a != nil || active != "" && (a == nil || !slices.Equal(a.Secrets, []string{active})) || f == nil || !slices.Equal(f.Secrets, []string{file}) {
				t.Errorf("%s: Proofs() = %v, %v; want the secrets %q and %q", when, a, f, active, file)
			}
		}
		expectProofs("without a cluster", "", first)
		fixture.applyFile()
		expectProofs("with a cluster", first, first)
		fixture.write(configWithKey(second))
		time.Sleep(refreshInterval)
		expectProofs("a minute after the file was changed", first, second)
		fixture.applyFile()
		expectProofs("after a reload", second, second)
	})
}

// A credential in tocsin.yml counts wherever the file is.
func TestProofFromExtensionsFile(t *testing.T) {
	fixture := newProofFixture(t, "route: {receiver: r}\nreceivers: [{name: r}]\n")
	files := config.Paths{Main: fixture.file, Extensions: filepath.Join(t.TempDir(), "extra.yaml")}
	const text = "receivers: {r: {forward: {to: ['https://am.example.com'], http_config: {authorization: {credentials: 7b1c92f04ad84e6fb335}}}}}\n"
	if err := os.WriteFile(files.Extensions, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, file := New(files, "", fixture.log.Machine, slog.New(slog.DiscardHandler)).Proofs(); file == nil || file.Passwords == "" {
		t.Errorf("the file's proof is %v, want one with the credential", file)
	}
}

// proofFixture is a node's configuration file and state.
type proofFixture struct {
	t    *testing.T
	log  *fsmtest.Log
	file string
}

func newProofFixture(t *testing.T, yaml string) *proofFixture {
	t.Helper()
	fixture := &proofFixture{t: t, log: fsmtest.NewLog(t), file: filepath.Join(t.TempDir(), "alertmanager.yml")}
	fixture.write(yaml)
	return fixture
}

func (fixture *proofFixture) write(yaml string) {
	fixture.t.Helper()
	if err := os.WriteFile(fixture.file, []byte(yaml), 0o600); err != nil {
		fixture.t.Fatal(err)
	}
}

// apply makes v the active version.
func (fixture *proofFixture) apply(v model.ConfigVersion) {
	fixture.t.Helper()
	fixture.log.MustApply(command.PutConfig{Token: model.Token([]byte(rand.Text())[:16]), Version: *v.Texts()})
}

// applyFile makes the file the active version, as a bootstrap or a reload does.
func (fixture *proofFixture) applyFile() {
	fixture.t.Helper()
	v, err := config.Bundle(fixture.file)
	if err != nil {
		fixture.t.Fatal(err)
	}
	fixture.apply(*v)
}

func TestReplacedSecretsInTheOwnFileProveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const old, current, next = "7b1c92f04ad84e6fb3350d9ea8c6f217", "c40d1ea97f3b42d58a6e20f7b91c5d38", "91e7d03bc5a84f62b7d1e9405ac3f826"
		configWithKey := func(key string) string {
			return "route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key: " + key + "}]}]\n"
		}
		fixture := newProofFixture(t, configWithKey(old))
		fixture.applyFile()
		start := func() *Tracker {
			return &Tracker{files: config.Paths{Main: fixture.file}, machine: fixture.log.Machine, log: slog.New(slog.DiscardHandler)}
		}
		expectFileSecrets := func(when string, p *Tracker, file ...string) {
			t.Helper()
			p.Refresh()
			if _, f := p.Proofs(); !slices.Equal(f.Secrets, file) {
				t.Errorf("%s: secrets of the file = %v, want %v", when, f.Secrets, file)
			}
		}
		p := start()
		expectFileSecrets("at first", p, old)
		fixture.apply(model.ConfigVersion{YAML: []byte(configWithKey(current))})
		if a, f := p.Proofs(); a != nil || f != nil {
			t.Errorf("before Refresh of a new version: Proofs() = %v, %v; want nil, nil", a, f)
		}
		expectFileSecrets("after the replacement", p)
		expectFileSecrets("after a restart", start())
		fixture.write("# a comment\n" + configWithKey(old))
		expectFileSecrets("after an unrelated edit", p)
		fixture.write(configWithKey(next))
		expectFileSecrets("before the next reload", p, next)
	})
}

func TestAnySecretInTheStateClosesTheCluster(t *testing.T) {
	const (
		open   = "route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: 'http://10.0.0.5/'}]}]\n"
		secret = "route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key: k}]}]\n"
		teams  = "teams: {db: {matchers: [team=db]}}\n"
	)
	team := func(configWithKey string) model.ConfigVersion {
		return model.ConfigVersion{YAML: []byte(open), Tocsin: []byte(teams), Teams: []model.ConfigFile{{Name: "db", Text: []byte(configWithKey)}}}
	}
	forward := model.ConfigVersion{
		YAML:   []byte("route: {receiver: r}\nreceivers: [{name: r}]\n"),
		Tocsin: []byte("receivers: {r: {forward: {to: ['http://b'], http_config: {authorization: {credentials: c}}}}}"),
	}
	for name, c := range map[string]struct {
		versions              []model.ConfigVersion
		sensitive, unprovable bool
	}{
		"no secret":      {[]model.ConfigVersion{team(open)}, false, false},
		"a team's file":  {[]model.ConfigVersion{team(secret)}, true, true},
		"an old version": {[]model.ConfigVersion{team(secret), team(open)}, true, true},
		"tocsin.yml":     {[]model.ConfigVersion{forward}, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			fixture := newProofFixture(t, open)
			fixture.applyFile()
			p := &Tracker{files: config.Paths{Main: fixture.file}, machine: fixture.log.Machine, log: slog.New(slog.DiscardHandler)}
			p.Refresh()
			for _, v := range c.versions {
				fixture.apply(v)
			}
			p.Refresh()
			if a, _ := p.Proofs(); a.Sensitive != c.sensitive || p.IsUnprovable() != c.unprovable {
				t.Errorf("%s: got proof %+v and unprovable %t, want sensitive %t and unprovable %t", name, a, p.IsUnprovable(), c.sensitive, c.unprovable)
			}
		})
	}
}
