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
		"no integrations":  {"", "", nil, false},
		"internal webhook": {"", "webhook_configs: [{url: 'http://discord-adapter:9094/hook'}]", nil, false},
		"internal webhook with a password in its URL": {"", "webhook_configs: [{url: 'http://me:why@discord-adapter:9094/hook'}]", nil, true},
		"public webhook": {"", "webhook_configs: [{url: 'https://alerts.example.com/hook'}]", nil, true},
		"Kubernetes services and private addresses": {"", "webhook_configs: [{url: 'http://adapter.monitoring:9094/hook'}, {url: 'http://10.0.0.1/'}, {url: 'http://a.b.svc.cluster.local/'}]", nil, false},
		"user-chosen password":                      {"", "webhook_configs: [{url: 'http://a/', http_config: {basic_auth: {username: u, password: " + id + "}}}]", nil, true},
		"one issued secret":                         {"", "pagerduty_configs: [{routing_key: " + key + "}]", []string{key}, true},
		"two issued secrets, one of them used twice": {
			"slack_api_url: 'https://hooks.slack.com/services/T0/B0/" + hook + "'",
			"slack_configs: [{channel: a}, {channel: b}], opsgenie_configs: [{api_key: " + id + "}]",
			[]string{id, hook},
			true,
		},
		"global secret that no receiver inherits": {"slack_api_url: 'https://hooks.slack.com/services/T0/B0/" + hook + "'", "", nil, true},
		"Gmail": {
			"smtp_smarthost: 'smtp.gmail.com:587', smtp_from: a@b.c, smtp_auth_password: 'xkzy qplm nbvt grwa'", "email_configs: [{to: b@b.c}]",
			[]string{"xkzyqplmnbvtgrwa"},
			true,
		},
		"Gmail's password format at another mail server": {"smtp_smarthost: 'mail.example.com:587', smtp_from: a@b.c, smtp_auth_password: 'xkzyqplmnbvtgrwa'", "email_configs: [{to: b@b.c}]", nil, true},
	} {
		got, err := proofOf(t, c.global, c.receiver)
		if err != nil || !slices.Equal(got.Secrets, c.want) || got.Sensitive != c.guarded {
			t.Errorf("%s: ProofOf() = %v, %v; want secrets %v, guarded %v", name, got, err, c.want, c.guarded)
		}
	}
}

// Passwords does not depend on order, and contains neither public values nor issued secrets.
func TestProofOfPasswords(t *testing.T) {
	const mail = "smtp_smarthost: 'mail.example.com:587', smtp_from: a@b.c, smtp_auth_password: summer"
	original, err := proofOf(t, mail, "email_configs: [{to: b@b.c}], webhook_configs: [{url: 'http://adapter:9094/hook'}, {url: 'http://a/', http_config: {basic_auth: {username: u, password: winter}}}]")
	if err != nil || original.Passwords != "summer\x00winter" {
		t.Errorf("Passwords = %q, error = %v; want only the two passwords, sorted", original.Passwords, err)
	}
	reordered, err := proofOf(t, "", "webhook_configs: [{url: 'http://a/', http_config: {basic_auth: {username: u, password: winter}}}], email_configs: [{to: b@b.c, from: a@b.c, smarthost: 'mail.example.com:587', auth_password: summer}]")
	if err != nil || reordered.Passwords != original.Passwords {
		t.Errorf("Passwords after reordering = %q, want %q (error: %v)", reordered.Passwords, original.Passwords, err)
	}
}

func TestProofOfFiles(t *testing.T) {
	const key = "7b1c92f04ad84e6fb3350d9ea8c6f217"
	path := filepath.Join(t.TempDir(), "key")
	receiver := "pagerduty_configs: [{routing_key_file: " + path + "}]"
	if got, err := proofOf(t, "", receiver); !errors.Is(err, fs.ErrNotExist) || !got.Sensitive {
		t.Errorf("missing file: ProofOf() = %v, %v; want Guarded and fs.ErrNotExist", got, err)
	}
	for text, want := range map[string]int{key + "\n": 1, "\n": -1} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := proofOf(t, "", receiver)
		if !got.Sensitive || (err != nil) != (want < 0) || len(got.Secrets) != max(want, 0) {
			t.Errorf("file with %q: ProofOf() = %v, %v; want Guarded, with one secret or an error for an empty file", text, got, err)
		}
	}
}

// The sample has every integration type, all with user-chosen secrets.
func TestProofOfAllReceivers(t *testing.T) {
	got, err := config.ProofOf(&model.ConfigVersion{YAML: readSample(t, "all.yml")}, sampleDir)
	if !got.Sensitive {
		t.Errorf("ProofOf() = %v, %v; want Guarded", got, err)
	}
}

// FuzzProofOf checks that no input causes a panic or an endless read.
func FuzzProofOf(f *testing.F) {
	f.Add(readSample(f, "guide.yml"))
	f.Add(readSample(f, "all.yml"))
	f.Add(readSample(f, "broken/nulls.yml"))
	f.Add(readSample(f, "broken/bomb.yml"))
	f.Add([]byte("route: {receiver: a}\nreceivers: [{name: a, webhook_configs: [{url_file: /dev/zero}, {url: 'http://[::1%25a]/?{{'}]}]"))
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := config.ProofOf(&model.ConfigVersion{YAML: text}, sampleDir)
		if len(got.Secrets) > 32 || len(got.Secrets) > 0 && !got.Sensitive || err != nil && strings.Contains(err.Error(), "\x00") {
			t.Errorf("ProofOf() = %v, %v; want at most 32 secrets, Guarded if there are any, and no passwords in the error", got, err)
		}
	})
}

func TestProofErrorRevealsNoSecret(t *testing.T) {
	_, err := proofOf(t, "slack_api_url: 'hunter2 hunter2'", "")
	if err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("ProofOf() error = %v, want an error without the secret", err)
	}
}
