package proof

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/enroll"
	"tocsin/dispatcher/config"
	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

func configWithKey(key string) string {
	return "route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key: " + key + "}]}]\n"
}

// expectSecrets checks the values of the accepted sets. The node proves the last of them.
func expectSecrets(t *testing.T, when string, p *Tracker, needed bool, accepted ...string) {
	t.Helper()
	values := func(set enroll.SecretSet) string { return strings.Join(slices.Sorted(maps.Values(set)), ",") }
	s, known := p.Secrets()
	var got []string
	own := ""
	for _, set := range s.Accepted {
		got, own = append(got, values(set)), values(set)
	}
	if !known || s.Needed != needed || !slices.Equal(got, accepted) || values(s.Own) != own {
		t.Errorf("%s: Secrets() = %+v, %t; want Needed = %t and the secrets %q", when, s, known, needed, accepted)
	}
}

// TestErrorsNeverOpenTheCluster damages a file with a secret in several ways.
func TestErrorsNeverOpenTheCluster(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	withKeyFile := "route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key_file: " + path + "}]}]\n"
	fixture := newProofFixture(t, withKeyFile)
	p := New(fixture.options())
	expectSecrets(t, "before the key file exists", p, true)
	for _, step := range []struct {
		name     string
		change   func() error
		needed   bool
		accepted []string
	}{
		{"written", func() error { return os.WriteFile(path, []byte("first\n"), 0o600) }, true, []string{"first"}},
		{"empty", func() error { return os.WriteFile(path, nil, 0o600) }, true, []string{"first"}},
		{"rewritten", func() error { return os.WriteFile(path, []byte("second"), 0o600) }, true, []string{"second"}},
		{"deleted", func() error { return os.Remove(path) }, true, []string{"second"}},
		{"main file deleted", func() error { return os.Remove(fixture.file) }, true, []string{"second"}},
		{"invalid YAML", func() error { fixture.write("route: {"); return nil }, true, nil},
		{"no secrets", func() error { fixture.write("route: {receiver: r}\nreceivers: [{name: r}]\n"); return nil }, false, nil},
		{"unreadable from the start", func() error { fixture.write(withKeyFile); return nil }, true, nil},
	} {
		if err := step.change(); err != nil {
			t.Fatal(err)
		}
		p.Refresh()
		expectSecrets(t, step.name, p, step.needed, step.accepted...)
	}
}

// TestRunTracksChanges starts without a cluster, then joins one, and then changes the file.
func TestRunTracksChanges(t *testing.T) {
	for kubernetes, beforeReload := range map[bool][]string{false: {"first"}, true: {"first", "second"}} {
		synctest.Test(t, func(t *testing.T) {
			fixture := newProofFixture(t, configWithKey("first"))
			opts := fixture.options()
			opts.Kubernetes = kubernetes
			p := New(opts)
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error, 1)
			go func() { done <- p.Run(ctx) }()
			defer func() { cancel(); <-done }()
			expect := func(when string, accepted ...string) {
				t.Helper()
				synctest.Wait()
				expectSecrets(t, fmt.Sprintf("%s, Kubernetes = %t", when, kubernetes), p, true, accepted...)
			}
			expect("without a cluster", "first")
			fixture.applyFile()
			expect("with a cluster", "first")
			fixture.write(configWithKey("second"))
			time.Sleep(refreshInterval)
			expect("a minute after the file was changed", beforeReload...)
			fixture.applyFile()
			expect("after a reload", "second")
		})
	}
}

// A credential in tocsin.yml counts wherever the file is.
func TestSecretsOfExtensionsFile(t *testing.T) {
	opts := newProofFixture(t, configWithKey("key")).options()
	opts.Files.Extensions = filepath.Join(t.TempDir(), "extra.yaml")
	const text = "receivers: {r: {forward: {to: ['http://b'], http_config: {authorization: {credentials: token}}}}}\n"
	if err := os.WriteFile(opts.Files.Extensions, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	expectSecrets(t, "at the start", New(opts), true, "key,token")
}

func TestReplacedSecretsInTheOwnFileProveNothing(t *testing.T) {
	fixture := newProofFixture(t, configWithKey("old"))
	fixture.applyFile()
	p := New(fixture.options())
	expectSecrets(t, "at first", p, true, "old")
	fixture.apply(model.ConfigVersion{YAML: []byte(configWithKey("current"))})
	if s, known := p.Secrets(); known || len(s.Accepted) > 0 {
		t.Errorf("before Refresh of a new version: Secrets() = %+v, %t; want none", s, known)
	}
	p.Refresh()
	expectSecrets(t, "after the replacement", p, true, "current")
	expectSecrets(t, "after a restart", New(fixture.options()), true, "current")
}

func TestClosedAPIIsReported(t *testing.T) {
	opts := newProofFixture(t, configWithKey("key")).options()
	for _, closed := range []bool{false, true} {
		opts.IsAPIClosed = func() bool { return closed }
		if s, _ := New(opts).Secrets(); s.ClosedAPI != closed {
			t.Errorf("ClosedAPI = %t, want %t", s.ClosedAPI, closed)
		}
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

func (fixture *proofFixture) options() Options {
	return Options{
		Files: config.Paths{Main: fixture.file}, Machine: fixture.log.Machine,
		IsAPIClosed: func() bool { return false }, Logger: slog.New(slog.DiscardHandler),
	}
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
		versions           []model.ConfigVersion
		needed, unprovable bool
	}{
		"no secret":      {[]model.ConfigVersion{team(open)}, false, false},
		"a team's file":  {[]model.ConfigVersion{team(secret)}, true, true},
		"an old version": {[]model.ConfigVersion{team(secret), team(open)}, true, true},
		"tocsin.yml":     {[]model.ConfigVersion{forward}, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			fixture := newProofFixture(t, open)
			fixture.applyFile()
			p := New(fixture.options())
			for _, v := range c.versions {
				fixture.apply(v)
			}
			p.Refresh()
			if a, _ := p.Secrets(); a.Needed != c.needed || p.IsUnprovable() != c.unprovable {
				t.Errorf("%s: got secrets %+v and unprovable %t, want needed %t and unprovable %t", name, a, p.IsUnprovable(), c.needed, c.unprovable)
			}
		})
	}
}

func TestNeverRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	withKeyFile := "route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key_file: " + path + "}]}]\n"
	expect := func(when string, p *Tracker, want bool) {
		t.Helper()
		p.Refresh()
		if s, _ := p.Secrets(); s.NeverRead != want || !s.Needed {
			t.Errorf("%s: Secrets() = %+v, want Needed, and NeverRead = %t", when, s, want)
		}
	}
	expect("invalid YAML", New(newProofFixture(t, "route: {").options()), false)

	fixture := newProofFixture(t, withKeyFile)
	p := New(fixture.options())
	expect("without a cluster", p, true)
	fixture.applyFile()
	expect("with a cluster", p, true)
	if err := os.WriteFile(path, []byte("key"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect("the file has appeared", p, false)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	fixture.apply(model.ConfigVersion{YAML: []byte(withKeyFile + "# edited\n")})
	expect("the file is gone again", p, false)

	fixture.apply(model.ConfigVersion{YAML: []byte(configWithKey("old"))})
	fixture.applyFile()
	expect("an old version has a secret", New(fixture.options()), false)
}
