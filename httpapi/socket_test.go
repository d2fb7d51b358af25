package httpapi_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"tocsin/httpapi"
	"tocsin/httpapi/access"
)

func socketClient(path string) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "unix", path)
		},
	}}
}

// A caller on the socket is an admin regardless of TLS and basic authentication, and is identified
// by its UID.
func TestAdminSocket(t *testing.T) {
	dir := t.TempDir()
	config := filepath.Join(dir, "web.yml")
	if err := os.WriteFile(config, []byte("basic_auth_users:\n  anna: x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := newNode(t, func(o *httpapi.Options) { o.Web.ConfigFile = config })
	n.extensions = []byte("access: {anonymous: none}")
	path := filepath.Join(dir, "admin.sock")
	l, err := httpapi.ListenSocket(path)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("socket mode = %v (%v), want 0600", info.Mode(), err)
	}
	served := make(chan error, 1)
	go func() { served <- n.server.ServeSocket(l) }()
	status, body := fetch(t, socketClient(path), "http://localhost/api/tocsin/v1/tokens", nil)
	if status != http.StatusOK || body != "{\"tokens\":[]}\n" {
		t.Errorf("GET /tokens = %d %s, want 200 with an empty list", status, body)
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/api/tocsin/v1/tokens", strings.NewReader(`{"name":"a","role":"viewer"}`))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := socketClient(path).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	audit := n.records.Audit()
	if want := fmt.Sprintf("unix:%d token.create a", os.Getuid()); resp.StatusCode != 201 || !strings.HasPrefix(audit[len(audit)-1], want) {
		t.Errorf("POST /tokens = %d with audit log %q, want 201 and an entry %q", resp.StatusCode, audit, want)
	}
	if _, err := httpapi.ListenSocket(path); !errors.Is(err, httpapi.ErrSocketInUse) {
		t.Errorf("second ListenSocket = %v, want ErrSocketInUse", err)
	}
	if err := n.server.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Stat of the socket after Shutdown = %v, want ErrNotExist", err)
	}
}

func TestDenialRecommendsSudoOnlyWithASocket(t *testing.T) {
	const tokens = "/api/tocsin/v1/tokens"
	n := newNode(t, func(*httpapi.Options) {})
	if body := n.do(http.MethodGet, tokens, "").Body.String(); !strings.Contains(body, "no admin socket") || strings.Contains(body, "sudo tocsin") {
		t.Errorf("denial without a socket = %s, want a hint that there is none", body)
	}
	path := filepath.Join(t.TempDir(), "admin.sock")
	l, err := httpapi.ListenSocket(path)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- n.server.ServeSocket(l) }()
	fetch(t, socketClient(path), "http://localhost"+tokens, nil) // returns once the socket is served
	if body := n.do(http.MethodGet, tokens, "").Body.String(); !strings.Contains(body, "sudo tocsin") {
		t.Errorf("denial with a socket = %s, want a hint to use sudo", body)
	}
	if err := errors.Join(n.server.Shutdown(t.Context()), <-served); err != nil {
		t.Error(err)
	}
}

// A stale socket is removed, but a regular file is not.
func TestStaleAdminSocket(t *testing.T) {
	dir := t.TempDir()
	stalePath := filepath.Join(dir, "left.sock")
	old, err := net.ListenUnix("unix", &net.UnixAddr{Name: stalePath, Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	old.SetUnlinkOnClose(false)
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	l, err := httpapi.ListenSocket(stalePath)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := httpapi.ListenSocket(file); err == nil {
		t.Error("ListenSocket on a regular file succeeded, want an error")
	}
	if text, err := os.ReadFile(file); err != nil || string(text) != "precious" {
		t.Errorf("file content = %q (%v), want it unchanged", text, err)
	}
	if _, err := httpapi.ListenSocket(filepath.Join(dir, strings.Repeat("x", 120))); err == nil {
		t.Error("ListenSocket with a path that is too long succeeded, want an error")
	}
}

// Tokens work together with exporter-toolkit's TLS and users. A forwarding header keeps the
// requests from counting as local.
func TestTLSAndTokens(t *testing.T) {
	dir := t.TempDir()
	pool := writeCertificate(t, dir)
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	const onlyTLS = "tls_server_config:\n  cert_file: cert.pem\n  key_file: key.pem\n"
	for name, f := range map[string]struct {
		config string
		// want holds the statuses for: no credentials, a token, the user, the user with a token,
		// and a token as the password.
		want [5]int
	}{
		"TLS":           {onlyTLS, [5]int{401, 200, 401, 200, 200}},
		"TLS and users": {onlyTLS + "basic_auth_users:\n  anna: " + string(hash) + "\n", [5]int{401, 401, 403, 200, 401}},
	} {
		t.Run(name, func(t *testing.T) {
			config := filepath.Join(dir, "web.yml")
			if err := os.WriteFile(config, []byte(f.config), 0o600); err != nil {
				t.Fatal(err)
			}
			n := newNode(t, func(o *httpapi.Options) { o.Web.ConfigFile = config })
			token := n.token(t, "boss", access.Admin, 0)
			l := listen(t, 1)[0]
			served := make(chan error, 1)
			go func() { served <- n.server.Serve(l) }()
			client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}, DisableKeepAlives: true}}
			for i, change := range []func(*http.Request){
				func(*http.Request) {},
				bearer(token),
				func(r *http.Request) { r.SetBasicAuth("anna", "secret") },
				func(r *http.Request) { r.SetBasicAuth("anna", "secret"); r.Header.Set(access.TokenHeader, token) },
				func(r *http.Request) { r.SetBasicAuth("anna", token) },
			} {
				status, body := fetch(t, client, "https://"+l.Addr().String()+"/api/tocsin/v1/tokens", func(r *http.Request) {
					r.Header.Set("Via", "1.1 proxy")
					change(r)
				})
				if status != f.want[i] {
					t.Errorf("caller %d: got %d %s, want %d", i, status, body, f.want[i])
				}
				if strings.Contains(body, token[20:]) {
					t.Error("the response contains the token's secret")
				}
			}
			if err := n.server.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
			if err := <-served; err != nil {
				t.Error(err)
			}
		})
	}
}

// Local commands do not know the path of --web.external-url, but a script may include it.
func TestAdminSocketNeedsNoPrefix(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) { o.Web.RoutePrefix = "/am" })
	path := filepath.Join(t.TempDir(), "admin.sock")
	l, err := httpapi.ListenSocket(path)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- n.server.ServeSocket(l) }()
	for _, target := range []string{"/-/healthy", "/am/-/healthy", "/api/tocsin/v1/tokens", "/am/api/tocsin/v1/tokens"} {
		if status, body := fetch(t, socketClient(path), "http://localhost"+target, nil); status != http.StatusOK {
			t.Errorf("GET %s = %d %s, want 200", target, status, body)
		}
	}
	if err := n.server.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
}
