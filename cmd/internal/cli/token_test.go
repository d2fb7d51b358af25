package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const tokenList = `{"tokens":[
{"name":"ann","role":"operator","id":"0a","created":"2026-01-02T03:04:05.000Z","created_by":"unix:0","expires":"2026-04-02T03:04:05.000Z","expired":true},
{"name":"prom","role":"ingest","id":"0b","created":"2026-01-02T03:04:05.000Z","created_by":"local"}]}`

func TestTokenCommands(t *testing.T) {
	const path = "/api/tocsin/v1/tokens"
	n := newFakeNode(t, map[string]response{
		"GET " + path: {body: tokenList}, "DELETE " + path + "/ann": {body: tokenList},
		"DELETE " + path + "/nobody": {code: 404, body: `{"error":"there is no such token"}`},
		"POST " + path:               {code: 201, body: `{"name":"ci","role":"admin","id":"0c","expires":"2026-04-02T03:04:05.000Z","secret":"tocsin_0c_hush"}`},
	})
	got := n.run("token", "list")
	golden(t, "token_list.txt", got.out)
	if got := n.run("token", "list", "-o", "json"); got.code != 0 || !strings.Contains(got.out, `"expired": true`) {
		t.Errorf("got %+v, want the expired flag in the JSON", got)
	}
	if got := n.run("token", "revoke", "ann"); got.code != 0 || got.out != "Revoked token ann.\n" {
		t.Errorf("got %+v, want a confirmation", got)
	}
	if got := n.run("token", "revoke", "nobody"); got.code != 1 || !strings.Contains(got.err, "tocsin token list") {
		t.Errorf("got %+v, want a hint to list the tokens", got)
	}
	got = n.run("token", "create", "ci", "--role", "admin", "--ttl", "90d")
	if got.code != 0 || !strings.Contains(got.out, "\n\ntocsin_0c_hush\n") || !strings.Contains(got.out, "expires at 2026-04-02") {
		t.Errorf("got %+v, want the secret and its expiry", got)
	}
	if last := n.requests[len(n.requests)-1]; last.body != `{"name":"ci","role":"admin","ttl_seconds":7776000}` {
		t.Errorf("got request %s, want the name, role and TTL", last.body)
	}
	if got := n.run("token", "create", "--name", "ci", "--role", "admin", "-o", "json"); got.code != 0 || !strings.Contains(got.out, `"secret": "tocsin_0c_hush"`) {
		t.Errorf("got %+v, want the secret in the JSON", got)
	}
	for _, args := range [][]string{
		{"token", "create", "--role", "admin"},
		{"token", "create", "ci"},
		{"token", "create", "ci", "--role", "admin", "--ttl", "soon"},
		{"token", "revoke"},
		{"token", "lsit"},
		{"audit", "list", "--limit", "0"},
		{"audit", "list", "--since", "yesterday"},
	} {
		before := len(n.requests)
		if got := n.run(args...); got.code != 2 || len(n.requests) != before {
			t.Errorf("%v: got %+v, want a usage error and no request", args, got)
		}
	}
}

// Revoking asks for confirmation only if alerts could be lost.
func TestTokenRevokeConfirmation(t *testing.T) {
	const path = "/api/tocsin/v1/"
	revoked := "Revoked token prom.\n"
	for _, c := range []struct {
		name, anonymous, typed string
		yes                    bool
		out, err               string
	}{
		{"prom", "viewer", "", false, "", "confirmation required\nHint: pass --yes"},
		{"prom", "none", "no\n", false, "", `expected yes, got "no"`},
		{"prom", "viewer", "yes\n", false, revoked, "will be rejected"},
		{"prom", "viewer", "", true, revoked, ""},
		{"prom", "operator", "", false, revoked, ""},
		{"ann", "viewer", "", false, "Revoked token ann.\n", ""},
	} {
		n := newFakeNode(t, map[string]response{
			"GET " + path + "tokens": {body: tokenList}, "GET " + path + "status": {body: `{"node":{"anonymous_role":"` + c.anonymous + `"}}`},
			"DELETE " + path + "tokens/" + c.name: {body: tokenList},
		})
		args := []string{"token", "revoke", c.name, "--address", n.URL}
		if c.yes {
			args = append(args, "--yes")
		}
		got := run(c.typed, args...)
		deleted := strings.HasPrefix(n.requests[len(n.requests)-1].line, "DELETE")
		if got.out != c.out || !strings.Contains(got.err, c.err) || c.err == "" && got.err != "" || deleted != (c.out != "") || deleted != (got.code == 0) {
			t.Errorf("got %+v and requests %v, want the outcome of case %+v", got, n.requests, c)
		}
	}
}

// The secret is written only to a file with mode 0600. No file is left if the token cannot be
// created.
func TestTokenCreateToFile(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"POST /api/tocsin/v1/tokens": {code: 201, body: `{"name":"ci","role":"admin","id":"0c","secret":"tocsin_0c_hush"}`},
	})
	file := filepath.Join(t.TempDir(), "token")
	got := n.run("token", "create", "ci", "--role", "admin", "--to", file)
	text, err := os.ReadFile(file)
	if got.code != 0 || err != nil || string(text) != "tocsin_0c_hush\n" || strings.Contains(got.out+got.err, "hush") {
		t.Errorf("got %+v, the file has %q, %v; want the secret in the file and not in the output", got, text, err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v; want 0600", info.Mode(), err)
	}
	requestsBefore := len(n.requests)
	if got := n.run("token", "create", "ci", "--role", "admin", "--to", file); got.code != 1 || len(n.requests) != requestsBefore {
		t.Errorf("existing file: got %+v, want failure and no request", got)
	}
	n.responses["POST /api/tocsin/v1/tokens"] = response{code: 409, body: `{"error":"there is a token \"ci\" already"}`}
	other := filepath.Join(t.TempDir(), "other")
	if got := n.run("token", "create", "ci", "--role", "admin", "--to", other); got.code != 1 {
		t.Errorf("got %+v, want failure", got)
	}
	if _, err := os.Stat(other); !os.IsNotExist(err) {
		t.Errorf("an empty file was left: %v", err)
	}
}
