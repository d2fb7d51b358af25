package app_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/app"
)

// writeOwnPKI writes an operator's own CA, one loopback certificate for all nodes, and the file for
// --cluster.tls-config.
func writeOwnPKI(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	caKey, nodeKey := newKey(t), newKey(t)
	ca := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "our own"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	leaf := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "node"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		NotBefore:   time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	writePEM(t, dir, "ca.pem", "CERTIFICATE", sign(t, ca, ca, caKey, caKey))
	writePEM(t, dir, "node.pem", "CERTIFICATE", sign(t, leaf, ca, nodeKey, caKey))
	key, err := x509.MarshalPKCS8PrivateKey(nodeKey)
	if err != nil {
		t.Fatal(err)
	}
	writePEM(t, dir, "node.key", "PRIVATE KEY", key)
	text := `tls_server_config:
  cert_file: node.pem
  key_file: node.key
  client_ca_file: ca.pem
  client_auth_type: VerifyClientCertIfGiven
tls_client_config:
  cert_file: node.pem
  key_file: node.key
  ca_file: ca.pem
`
	path := filepath.Join(dir, "tls.yml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func newKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func sign(t *testing.T, c, parent *x509.Certificate, key, signer *ecdsa.PrivateKey) []byte {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, c, parent, &key.PublicKey, signer)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func writePEM(t *testing.T, dir, name, kind string, der []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
}

// openOnLoopback opens a node on the real network, after configure has modified its settings.
func openOnLoopback(t *testing.T, configure func(*app.Settings)) (*app.Node, error) {
	t.Helper()
	return openOnLoopbackWithLogger(t, nil, configure)
}

func openOnLoopbackWithLogger(t *testing.T, logger *slog.Logger, configure func(*app.Settings)) (*app.Node, error) {
	t.Helper()
	s := app.DefaultSettings()
	s.DataDir = t.TempDir()
	s.ConfigFile = filepath.Join(t.TempDir(), "c.yml")
	if err := os.WriteFile(s.ConfigFile, []byte("route: {receiver: x}\nreceivers: [{name: x}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Cluster.ListenAddress = "127.0.0.1:0"
	configure(&s)
	n, err := app.Open(t.Context(), app.Options{Settings: s, Logger: logger, Overrides: app.Overrides{NoWeb: true}})
	if err == nil {
		t.Cleanup(func() { _ = n.Close(context.Background()) })
	}
	return n, err
}

func TestOwnCertificatesBetweenNodes(t *testing.T) {
	tlsConfig := writeOwnPKI(t)
	var log logBuffer
	a, err := openOnLoopbackWithLogger(t, slog.New(slog.NewTextHandler(&log, nil)), func(s *app.Settings) { s.Cluster.TLSConfigFile = tlsConfig })
	if err != nil {
		t.Fatal(err)
	}
	<-a.Ready()
	b, err := openOnLoopback(t, func(s *app.Settings) {
		s.Cluster.TLSConfigFile, s.Cluster.Peers = tlsConfig, []string{a.Cluster().Address()}
	})
	if err != nil {
		t.Fatal(err)
	}
	<-b.Ready()
	if x, y := a.Cluster().Status().Cluster.ID, b.Cluster().Status().Cluster.ID; x != y || x == "" {
		t.Errorf("cluster IDs are %q and %q, want the same", x, y)
	}
	if s := b.Cluster().Enrollment.Security(t.Context()); !s.Own || s.CertificateEnds.IsZero() {
		t.Errorf("Security() = %+v, want the operator's own certificate", s)
	}
	// A client without a certificate is refused, and that is logged, because certificates expire
	// unnoticed.
	if conn, err := tls.Dial("tcp", a.Cluster().Address(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"tocsin-raft/1"}}); err == nil {
		_, err = conn.Read(make([]byte, 1))
		_ = conn.Close()
		if err == nil {
			t.Error("a client without a certificate got a response")
		}
	}
	for deadline := time.Now().Add(realTimeout); !strings.Contains(log.String(), "provide a certificate"); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the refusal was not logged:\n%s", log.String())
		}
	}
	// A node without the operator's certificates cannot join.
	c, err := openOnLoopback(t, func(s *app.Settings) { s.Cluster.Peers = []string{a.Cluster().Address()} })
	if err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(realTimeout); !strings.Contains(c.Cluster().Status().Node.Waiting, "tls"); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("status of a node without the operator's certificates = %+v, want it to be waiting because of TLS", c.Cluster().Status())
		}
	}
	if len(a.Cluster().Status().Peers) > 3 || a.Cluster().Peers.Quorum().Voters > 2 {
		t.Errorf("an unauthorized node joined: %+v", a.Cluster().Status())
	}
}

func TestBadSecurityFlags(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	validConfig := writeOwnPKI(t)
	b, err := os.ReadFile(validConfig)
	if err != nil {
		t.Fatal(err)
	}
	writeEdited := func(name, oldText, newText string) string {
		path := filepath.Join(filepath.Dir(validConfig), name)
		if err := os.WriteFile(path, []byte(strings.Replace(string(b), oldText, newText, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for want, c := range map[string]struct{ token, tls string }{
		"no such file":                 {token: filepath.Join(dir, "none")},
		"a token begins with":          {token: write("noise", "hello")},
		"mistyped":                     {token: write("typo", "tocsin-join-1-aaaa")},
		"mutually exclusive":           {token: write("both", "x"), tls: validConfig},
		"no tls_server_config":         {tls: write("empty", "{}")},
		"client_ca_file":               {tls: writeEdited("noca.yml", "  client_ca_file: ca.pem\n  client_auth_type: VerifyClientCertIfGiven\n", "")},
		"name this node's certificate": {tls: writeEdited("noclient.yml", "tls_client_config:\n  cert_file: node.pem\n  key_file: node.key\n", "tls_client_config:\n")},
		"field nonsense not found":     {tls: writeEdited("strict.yml", "tls_server_config:", "nonsense: 1\ntls_server_config:")},
	} {
		_, err := openOnLoopback(t, func(s *app.Settings) { s.Cluster.JoinTokenFile, s.Cluster.TLSConfigFile = c.token, c.tls })
		if err == nil || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("Open = %v, want an error that contains %q", err, want)
		}
	}
}

// A member starts without its certificates, reports that, and recovers when they are restored. A
// new node does not start.
func TestMissingOwnCertificates(t *testing.T) {
	tlsConfig := writeOwnPKI(t)
	text, err := os.ReadFile(tlsConfig)
	if err != nil {
		t.Fatal(err)
	}
	path, dir := strings.Replace(tlsConfig, "tls.yml", "tls-b.yml", 1), t.TempDir()
	writeTLSConfig := func() {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a, err := openOnLoopback(t, func(s *app.Settings) { s.Cluster.TLSConfigFile = tlsConfig })
	if err != nil {
		t.Fatal(err)
	}
	<-a.Ready()
	var log logBuffer
	start := func() (*app.Node, error) {
		return openOnLoopbackWithLogger(t, slog.New(slog.NewTextHandler(&log, nil)), func(s *app.Settings) {
			s.DataDir, s.Cluster.TLSConfigFile, s.Cluster.Peers = dir, path, []string{a.Cluster().Address()}
		})
	}
	if _, err := start(); err == nil || !strings.Contains(err.Error(), "no such file") || !strings.Contains(err.Error(), "tls-b.yml") || !strings.Contains(err.Error(), "put the file in place") {
		t.Fatalf("starting a new node without the file = %v, want an error that names the file and the fix", err)
	}
	writeTLSConfig()
	b, err := start()
	if err != nil {
		t.Fatal(err)
	}
	<-b.Ready()
	if err := b.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if b, err = start(); err != nil {
		t.Fatalf("a member does not start without the file: %v", err)
	}
	responses := b.Examine(t.Context())
	if len(responses) == 0 || responses[0].Facts == nil || !strings.Contains(responses[0].Facts.TLSProblem, "tls-b.yml") || responses[0].Facts.Cluster.Quorum.Held {
		t.Errorf("Examine() = %+v, want a TLS problem that names tls-b.yml, and no quorum", responses)
	}
	if !strings.Contains(log.String(), "Failed to load --cluster.tls-config") {
		t.Errorf("the log does not report the missing file:\n%s", log.String())
	}
	if status := statusOf(t, b); !strings.Contains(status, "tls-b.yml") {
		t.Errorf("status = %s, want it to name tls-b.yml", status)
	}
	writeTLSConfig()
	for deadline := time.Now().Add(realTimeout); !b.Cluster().Status().Cluster.Quorum.Held; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("no quorum after the file was restored; status: %+v", b.Cluster().Status())
		}
	}
}

// TestStatusNeedsNoDisk checks that the status responds while the disk hangs (I15). Opening a pipe
// without a writer blocks like a file on a hung disk.
func TestStatusNeedsNoDisk(t *testing.T) {
	tlsConfig := writeOwnPKI(t)
	n, err := openOnLoopback(t, func(s *app.Settings) { s.Cluster.TLSConfigFile = tlsConfig })
	if err != nil {
		t.Fatal(err)
	}
	<-n.Ready()
	if err := os.Remove(tlsConfig); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(tlsConfig, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // unblock the reader
		if f, err := os.OpenFile(tlsConfig, os.O_RDWR, 0); err == nil {
			_ = f.Close()
		}
	})
	statuses := make(chan string, 1)
	go func() { statuses <- statusOf(t, n) }()
	select {
	case status := <-statuses:
		if !strings.Contains(status, `"held":true`) || strings.Contains(status, "warnings") {
			t.Errorf("status = %s, want a quorum and no warnings", status)
		}
	case <-time.After(realTimeout):
		t.Error("the status request is blocked by the disk")
	}
}

func statusOf(t *testing.T, n *app.Node) string {
	t.Helper()
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/api/tocsin/v1/status", nil))
	return w.Body.String()
}
