package cli_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// The file's paths are relative to its directory, and a certificate can be combined with a token.
func TestHTTPConfigFile(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer hush" {
			t.Errorf("Authorization = %q, want the token", got)
		}
		io.WriteString(w, `{"tokens":[]}`)
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	const certificate = "tls_config: {ca_file: cert.pem, cert_file: cert.pem, key_file: key.pem}\n"
	dir := writeFiles(t,
		"cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})),
		"key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		"token", "hush\n",
		"ca.yml", "tls_config: {ca_file: cert.pem}",
		"cert.yml", certificate,
		"token.yml", certificate+"authorization: {credentials_file: token}")
	if got := run("", "token", "list", "--address", server.URL); !strings.Contains(got.err, "--http.config.file") {
		t.Errorf("without the file: got %+v, want a hint at the flag", got)
	}
	for _, c := range []struct {
		file, tokenFile string
		want            int
	}{{"cert.yml", dir + "/token", 0}, {"token.yml", "", 0}, {"ca.yml", dir + "/token", 1}} {
		if got := run("", "token", "list", "--address", server.URL, "--http.config.file", dir+"/"+c.file, "--token-file", c.tokenFile); got.code != c.want {
			t.Errorf("%s: got %+v, want exit code %d", c.file, got, c.want)
		}
	}
}

func TestHTTPConfigFileErrors(t *testing.T) {
	const password, conflict = "basic_auth: {username: ann, password: hush}", "the file has credentials"
	tokenFlag := "--token-file=" + writeFiles(t, "token", "hush") + "/token"
	for _, c := range []struct{ text, flags, want string }{
		{password, tokenFlag, conflict},
		{"bearer_token: hush", tokenFlag, conflict},
		{password, "--address=ann:hush@a.test", conflict},
		{password, "--address=unix:///admin.sock", conflict},
		{password + "\nbearer_token: hush", "", "at most one of"},
		{"\nbasic_auth: hush", "", "http.yml: line 2: invalid"},
		{"basic_auth: {password:hush}", "", "http.yml: line 1: invalid"},
		{"basic_auth: {password: *hush}", "", "http.yml: invalid"},
		{"proxy_url: http://ann:hush/@a.test", "", "http.yml: invalid"},
		{"tls_config: {ca_file: gone.pem}", "", "gone.pem"},
		{"", "--http.config.file=gone.yml", "no such file"},
		{"", "--address=ann:hush/@a.test", "not an address"},
	} {
		args := []string{"status", "--http.config.file", writeFiles(t, "http.yml", c.text) + "/http.yml"}
		if got := run("", append(args, strings.Fields(c.flags)...)...); got.code != 2 || !strings.Contains(got.err, c.want) || strings.Contains(got.err, "hush") {
			t.Errorf("%q %s: got %+v, want %q and no password", c.text, c.flags, got, c.want)
		}
	}
}

func TestDryRunAppliesTeamOfHTTPConfigFile(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		planRoute:                   {body: `{"outcomes":[{"action":"created","silence":{"matchers":[{"name":"alertname","value":"Down"},{"name":"team","value":"db"}]}}]}`},
		"GET /api/v2/alerts":        {body: "[]"},
		"GET /api/v2/alerts/groups": {body: "[]"},
		"GET /api/tocsin/v1/status": {body: "{}"},
	})
	file := writeFiles(t, "http.yml", "bearer_token: hush") + "/http.yml"
	if got := n.run("silence", "add", "--dry-run", "Down", "--http.config.file", file); !strings.Contains(got.err, "Restricted to your team") {
		t.Errorf("got %+v, want the team's matchers", got)
	}
}
