package config_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// proofOf returns the proof of a configuration with one receiver.
func proofOf(t testing.TB, global, receiver string) (config.Proof, error) {
	t.Helper()
	text := "global: {" + global + "}\nroute: {receiver: r}\nreceivers: [{name: r, " + receiver + "}]\n"
	return config.ProofOf(&model.ConfigVersion{YAML: []byte(text)}, t.TempDir())
}

func TestProofOfSecrets(t *testing.T) {
	const (
		key  = "7b1c92f04ad84e6fb3350d9ea8c6f217"
		id   = "0f8c2e7a-91b4-4d0f-a3e6-d51c7b2a9e44"
		bot  = "xoxb-948102837465-Zk3vQ9wLx2Rt7YpVm4Ns8DcE"
		hook = "xK3bZ9qLw2Rt7YpVm4Ns8DcE"
	)
	for name, c := range map[string]struct {
		global, receiver string
		want             []string
		guarded          bool
	}{
		"nothing":                 {"", "", nil, false},
		"an adapter":              {"", "webhook_configs: [{url: 'http://discord-adapter:9094/hook'}]", nil, false},
		"a typed user":            {"", "webhook_configs: [{url: 'http://me:why@discord-adapter:9094/hook'}]", nil, true},
		"somebody's webhook":      {"", "webhook_configs: [{url: 'https://alerts.example.com/hook'}]", nil, true},
		"a service of Kubernetes": {"", "webhook_configs: [{url: 'http://adapter.monitoring:9094/hook'}, {url: 'http://10.0.0.1/'}, {url: 'http://a.b.svc.cluster.local/'}]", nil, false},
		"typed password":          {"", "webhook_configs: [{url: 'http://a/', http_config: {basic_auth: {username: u, password: " + id + "}}}]", nil, true},
		"one":                     {"", "pagerduty_configs: [{routing_key: " + key + "}]", []string{key}, true},
		"two, one of them twice": {
			"slack_api_url: 'https://hooks.slack.com/services/T0/B0/" + hook + "'",
			"slack_configs: [{channel: a}, {channel: b}], opsgenie_configs: [{api_key: " + id + "}]",
			[]string{id, hook},
			true,
		},
		"a global one that nobody uses": {"slack_api_url: 'https://hooks.slack.com/services/T0/B0/" + hook + "'", "", nil, true},
		"Gmail": {
			"smtp_smarthost: 'smtp.gmail.com:587', smtp_from: a@b.c, smtp_auth_password: 'xkzy qplm nbvt grwa'", "email_configs: [{to: b@b.c}]",
			[]string{"xkzyqplmnbvtgrwa"},
			true,
		},
		"another mail server": {"smtp_smarthost: 'mail.example.com:587', smtp_from: a@b.c, smtp_auth_password: 'xkzyqplmnbvtgrwa'", "email_configs: [{to: b@b.c}]", nil, true},
	} {
		got, err := proofOf(t, c.global, c.receiver)
		if err != nil || !slices.Equal(got.Secrets, c.want) || got.Guarded != c.guarded {
			t.Errorf("%s: %v, %v; want %v, guarded %v", name, got, err, c.want, c.guarded)
		}
	}
}

// Passwords does not depend on order, and contains neither public values nor issued secrets.
func TestProofOfPasswords(t *testing.T) {
	const mail = "smtp_smarthost: 'mail.example.com:587', smtp_from: a@b.c, smtp_auth_password: summer"
	one, err := proofOf(t, mail, "email_configs: [{to: b@b.c}], webhook_configs: [{url: 'http://adapter:9094/hook'}, {url: 'http://a/', http_config: {basic_auth: {username: u, password: winter}}}]")
	if err != nil || one.Passwords != "summer\x00winter" {
		t.Errorf("%q, %v", one.Passwords, err)
	}
	other, err := proofOf(t, "", "webhook_configs: [{url: 'http://a/', http_config: {basic_auth: {username: u, password: winter}}}], email_configs: [{to: b@b.c, from: a@b.c, smarthost: 'mail.example.com:587', auth_password: summer}]")
	if err != nil || other.Passwords != one.Passwords {
		t.Errorf("%q, want %q (%v)", other.Passwords, one.Passwords, err)
	}
}

func TestProofOfFiles(t *testing.T) {
	const key = "7b1c92f04ad84e6fb3350d9ea8c6f217"
	path := filepath.Join(t.TempDir(), "key")
	receiver := "pagerduty_configs: [{routing_key_file: " + path + "}]"
	if got, err := proofOf(t, "", receiver); !errors.Is(err, fs.ErrNotExist) || !got.Guarded {
		t.Errorf("a file that is not there: %v, %v", got, err)
	}
	for text, want := range map[string]int{key + "\n": 1, "\n": -1} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := proofOf(t, "", receiver)
		if !got.Guarded || (err != nil) != (want < 0) || len(got.Secrets) != max(want, 0) {
			t.Errorf("file with %q: %v, %v", text, got, err)
		}
	}
}

// The sample has every integration type, all with user-chosen secrets.
func TestProofOfAllReceivers(t *testing.T) {
	got, err := config.ProofOf(&model.ConfigVersion{YAML: read(t, "all.yml")}, configs)
	if !got.Guarded {
		t.Errorf("%v, %v", got, err)
	}
}

// FuzzProofOf checks that no input causes a panic or an endless read.
func FuzzProofOf(f *testing.F) {
	f.Add(read(f, "guide.yml"))
	f.Add(read(f, "all.yml"))
	f.Add(read(f, "broken/nulls.yml"))
	f.Add(read(f, "broken/bomb.yml"))
	f.Add([]byte("route: {receiver: a}\nreceivers: [{name: a, webhook_configs: [{url_file: /dev/zero}, {url: 'http://[::1%25a]/?{{'}]}]"))
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := config.ProofOf(&model.ConfigVersion{YAML: text}, configs)
		if len(got.Secrets) > 32 || len(got.Secrets) > 0 && !got.Guarded || err != nil && strings.Contains(err.Error(), "\x00") {
			t.Errorf("%v, %v", got, err)
		}
	})
}

func TestProofErrorRevealsNoSecret(t *testing.T) {
	_, err := proofOf(t, "slack_api_url: 'hunter2 hunter2'", "")
	if err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Error(err)
	}
}
