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
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const key = "7b1c92f04ad84e6fb3350d9ea8c6f217"
	named := []byte("route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key_file: " + path + "}]}]\n")
	var k configProof
	update := func(text []byte) { k.update(&model.ConfigVersion{YAML: text}, "", slog.New(slog.DiscardHandler)) }

	update(named)
	if k.proof != nil {
		t.Fatal("got a proof before the key file exists, want none")
	}
	write(key)
	update(named)
	for name, destroy := range map[string]func(){
		"truncated": func() { write(key[:9]) },
		"empty":     func() { write("") },
		"deleted":   func() { os.Remove(path) },
	} {
		destroy()
		update(named)
		if p := k.proof; p == nil || len(p.Secrets) != 1 || !p.Guarded {
			t.Errorf("%s key file: proof = %v, want it to keep its one secret", name, p)
		}
	}
	update([]byte("route: {"))
	if p := k.proof; len(p.Secrets) != 1 {
		t.Errorf("invalid YAML: proof = %v, want it to keep its one secret", p)
	}

	open := []byte("route: {receiver: r}\nreceivers: [{name: r}]\n")
	update(open)
	if p := k.proof; p.Guarded || len(p.Secrets) != 0 {
		t.Errorf("version without secrets: proof = %v, want an empty proof", p)
	}
	os.Remove(path)
	if update(named); !k.proof.Guarded {
		t.Error("version with an unreadable secret: Sensitive = false, want true")
	}
}

// TestRunTracksChanges starts without a cluster, then joins one, and then changes the file.
func TestRunTracksChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const first, second = "7b1c92f04ad84e6fb3350d9ea8c6f217", "c40d1ea97f3b42d58a6e20f7b91c5d38"
		text := func(key string) string {
			return "route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key: " + key + "}]}]\n"
		}
		b := newProofFixture(t, text(first))
		p := &Tracker{file: b.file, machine: b.log.Machine, log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx) }()
		defer func() { cancel(); <-done }()
		have := func(when, active, file string) {
			t.Helper()
			synctest.Wait()
			a, f := p.Proofs()
			if active == "" && a != nil || active != "" && (a == nil || !slices.Equal(a.Secrets, []string{active})) || f == nil || !slices.Equal(f.Secrets, []string{file}) {
				t.Errorf("%s: Proofs() = %v, %v; want the secrets %q and %q", when, a, f, active, file)
			}
		}
		have("without a cluster", "", first)
		b.applyFile()
		have("with a cluster", first, first)
		b.write(text(second))
		time.Sleep(refreshInterval)
		have("a minute after the file was changed", first, second)
		b.applyFile()
		have("after a reload", second, second)
	})
}

// proofFixture is a node's configuration file and state.
type proofFixture struct {
	t    *testing.T
	log  *fsmtest.Log
	file string
}

func newProofFixture(t *testing.T, yaml string) *proofFixture {
	t.Helper()
	b := &proofFixture{t: t, log: fsmtest.NewLog(t), file: filepath.Join(t.TempDir(), "alertmanager.yml")}
	b.write(yaml)
	return b
}

func (b *proofFixture) write(yaml string) {
	b.t.Helper()
	if err := os.WriteFile(b.file, []byte(yaml), 0o600); err != nil {
		b.t.Fatal(err)
	}
}

// apply makes v the active version.
func (b *proofFixture) apply(v model.ConfigVersion) {
	b.t.Helper()
	b.log.MustApply(command.PutConfig{Token: model.Token([]byte(rand.Text())[:16]), Version: *v.Texts()})
}

// applyFile makes the file the active version, as a bootstrap or a reload does.
func (b *proofFixture) applyFile() {
	b.t.Helper()
	v, err := config.Bundle(b.file)
	if err != nil {
		b.t.Fatal(err)
	}
	b.apply(*v)
}

func TestReplacedSecretsInTheOwnFileProveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const old, current, next = "7b1c92f04ad84e6fb3350d9ea8c6f217", "c40d1ea97f3b42d58a6e20f7b91c5d38", "91e7d03bc5a84f62b7d1e9405ac3f826"
		text := func(key string) string {
			return "route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key: " + key + "}]}]\n"
		}
		b := newProofFixture(t, text(old))
		b.applyFile()
		start := func() *Tracker {
			return &Tracker{file: b.file, machine: b.log.Machine, log: slog.New(slog.DiscardHandler)}
		}
		want := func(when string, p *Tracker, file ...string) {
			t.Helper()
			p.Refresh()
			if _, f := p.Proofs(); !slices.Equal(f.Secrets, file) {
				t.Errorf("%s: secrets of the file = %v, want %v", when, f.Secrets, file)
			}
		}
		p := start()
		want("at first", p, old)
		b.apply(model.ConfigVersion{YAML: []byte(text(current))})
		if a, f := p.Proofs(); a != nil || f != nil {
			t.Errorf("before Refresh of a new version: Proofs() = %v, %v; want nil, nil", a, f)
		}
		want("after the replacement", p)
		want("after a restart", start())
		b.write("# a comment\n" + text(old))
		want("after an unrelated edit", p)
		b.write(text(next))
		want("before the next reload", p, next)
	})
}

func TestAnySecretInTheStateClosesTheCluster(t *testing.T) {
	const (
		open   = "route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: 'http://10.0.0.5/'}]}]\n"
		secret = "route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key: k}]}]\n"
		teams  = "teams: {db: {matchers: [team=db]}}\n"
	)
	team := func(text string) model.ConfigVersion {
		return model.ConfigVersion{YAML: []byte(open), Tocsin: []byte(teams), Teams: []model.ConfigFile{{Name: "db", Text: []byte(text)}}}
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
			b := newProofFixture(t, open)
			b.applyFile()
			p := &Tracker{file: b.file, machine: b.log.Machine, log: slog.New(slog.DiscardHandler)}
			p.Refresh()
			for _, v := range c.versions {
				b.apply(v)
			}
			p.Refresh()
			if a, _ := p.Proofs(); a.Guarded != c.sensitive || p.IsUnprovable() != c.unprovable {
				t.Errorf("%s: got proof %+v and unprovable %t, want sensitive %t and unprovable %t", name, a, p.IsUnprovable(), c.sensitive, c.unprovable)
			}
		})
	}
}
