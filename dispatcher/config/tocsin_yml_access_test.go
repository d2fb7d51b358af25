package config_test

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/config"
)

func TestAccessDefaults(t *testing.T) {
	a, err := config.ParseAccess(t.Context(), []byte(`
access:
  tokens: [{name: prometheus, role: ingest, secret_file: p.token}]
  grants: [{role: viewer}]
  proxy: {from: [10.0.0.0/28, "::1"], user_header: X-User}
  oidc: {issuer: "https://id", client_id: tocsin, client_secret_file: /s, scopes: [email]}
pings: a problem in another block
`), "/etc")
	if err != nil {
		t.Fatal(err)
	}
	for i, pair := range [][2]any{
		{a.Tokens[0].SecretFile, "/etc/p.token"},
		{a.OIDC.ClientSecretFile, "/s"},
		{a.OIDC.Valid, 12 * time.Hour},
		{a.OIDC.UserClaim + " " + a.OIDC.GroupsClaim, "email groups"},
		{strings.Join(a.OIDC.Scopes, " "), "openid email"},
		{a.Proxy.Trusts(netip.MustParseAddr("::ffff:10.0.0.15")), true},
		{a.Proxy.Trusts(netip.MustParseAddr("10.0.0.16")), false},
		{a.Proxy.Trusts(netip.MustParseAddr("::1")), true},
	} {
		if pair[0] != pair[1] {
			t.Errorf("%d: got %v, want %v", i, pair[0], pair[1])
		}
	}
	for _, text := range []string{"", "# nothing", "teams: {}", "access:", "[not yaml"} {
		if a, err := config.ParseAccess(t.Context(), []byte(text), ""); a != nil || err != nil {
			t.Errorf("ParseAccess(%q) = %v, %v, want no block", text, a, err)
		}
	}
}

func TestAccessProblems(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"good": "0123456789abcdef\n", "copy": "0123456789abcdef", "short": "hunter2", "empty": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const grants = ", grants: [{role: viewer}]"
	for text, want := range map[string]string{
		"anonymous: admin":                     `:2:13: "admin" is not a role that can be used here; write one of none, ingest,`,
		"anonymous: ''":                        ":2:2: anonymous is empty",
		"grants: [{role: boss}]":               `:2:18: "boss" is not a role`,
		"grants: [{role: admin, team: dbb}]":   `:2:31: there is no team "dbb"`,
		"grants: [{role: admin, team: }]":      ":2:25: team is empty",
		"grants: [{role: admin, groups: []}]":  ":2:25: groups is empty",
		"grants: [{role: admin, groups: [~]}]": ":2:34: write a value",
		"grants: [{role: admin, group: sre}]":  ":2:25: unknown key group",

		"proxy: {from: [10.0.0/8], user_header: U}" + grants:    `:2:17: "10.0.0/8" is not an IP address or a network`,
		"proxy: {from: [0.0.0.0/0], user_header: U}" + grants:   ":2:17: with 0.0.0.0/0, anyone could claim",
		"proxy: {from: [10.0.0.5/8], user_header: U}" + grants:  ":2:17: write 10.0.0.5 for one address",
		"proxy: {from: [10.0.0.5], user_header: a b}" + grants:  `:2:41: "a b" is not the name of an HTTP header`,
		"proxy: {from: [10.0.0.5], user_header: U}, grants: []": ":2:1: people who sign in would have no role",

		"tokens: [{name: a, role: ingest, secret_file: gone}]":  ":2:48: read file",
		"tokens: [{name: a, role: ingest, secret_file: short}]": ":2:48: the secret in " + dir + "/short is shorter than 16 characters; create",
		"tokens: [{name: a, role: ingest, secret_file: empty}]": ":2:48: " + dir + "/empty is empty; create",
		"tokens: [{name: a, role: ingest}]":                     ":2:11: secret_file is missing",

		"tokens: [{name: a, role: ingest, secret_file: good},\n {name: b, role: admin, secret_file: copy}]": ":3:38: this secret is also that of the token a",
		"oidc: {issuer: id, client_id: a, client_secret_file: good}" + grants:                               ":2:17: write a URL",
		"oidc: {issuer: 'https://id', client_id: a, client_secret_file: short}" + grants:                    ":2:65: the secret in",
	} {
		v := withExtensions("access:\n{" + text + "}")
		v.Tocsin = []byte("{" + string(v.Tocsin) + ",\nteams: {db: {matchers: [team=db]}}}")
		wantProblems(t, config.CheckVersion("a.yml", v, config.Options{BaseDir: dir, NeedFiles: true}), "tocsin.yml"+want)
	}
}

func TestGrantsWithoutAnonymousRole(t *testing.T) {
	const people = "access:\n  grants: [{role: viewer}]\n  proxy: {from: [10.0.0.5], user_header: U}\n"
	for text, want := range map[string]string{"": "operator", people: "ingest", people + "  anonymous: operator": "operator"} {
		if a, err := config.ParseAccess(t.Context(), []byte(text), "/"); err != nil || a.AnonymousRole() != want {
			t.Errorf("%q: the anonymous role is %s (%v), want %s", text, a.AnonymousRole(), err, want)
		}
	}
}

// An interrupted parse must not pass for a file without restrictions.
func TestParseAccessIsInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if a, err := config.ParseAccess(ctx, []byte("access: {anonymous: none}"), ""); err == nil || !strings.Contains(err.Error(), "interrupted") {
		t.Errorf("ParseAccess = %v, %v, want an interruption", a, err)
	}
}

func TestAccessOfAnyShape(t *testing.T) {
	for _, pattern := range []string{
		"access: X", "access: {grants: X}", "access: {tokens: [X]}", "access: {grants: [{groups: X, role: X, team: X}]}",
		"access: {proxy: X}", "access: {proxy: {from: X, user_header: X}}", "access: {oidc: X}", "access: {oidc: {issuer: X, scopes: X, http_config: X}}",
	} {
		for _, x := range []string{"5", "[null]", "[[a]]", "{a: [b]}", "''"} {
			text := strings.ReplaceAll(pattern, "X", x)
			if _, err := config.ParseAccess(t.Context(), []byte(text), ""); err == nil || len(config.CheckExtensions("tocsin.yml", []byte(text))) == 0 {
				t.Errorf("%s was accepted", text)
			}
		}
	}
}

func TestTeamFileCannotHaveAccess(t *testing.T) {
	text := "route: {receiver: r}\nreceivers: [{name: r}]\naccess: {anonymous: operator}\n"
	wantProblems(t, config.CheckTeam("db.yml", []byte(text)), "db.yml:3:1: unknown key access; it belongs in tocsin.yml")
}

func TestUnknownKeyDoesNotRevealItsValue(t *testing.T) {
	_, err := config.ParseAccess(t.Context(), []byte("access: {anonymous:hunter2}"), "/")
	if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "add a space") {
		t.Errorf("ParseAccess returned %v, want advice without the value", err)
	}
}
