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
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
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

// onLoopback opens a node on the real network, after change has modified its settings.
func onLoopback(t *testing.T, change func(*app.Settings)) (*app.Node, error) {
	t.Helper()
	return onLoopbackWith(t, nil, change)
}

func onLoopbackWith(t *testing.T, logger *slog.Logger, change func(*app.Settings)) (*app.Node, error) {
	t.Helper()
	s := app.DefaultSettings()
	s.DataDir = t.TempDir()
	s.ConfigFile = filepath.Join(t.TempDir(), "c.yml")
	if err := os.WriteFile(s.ConfigFile, []byte("route: {receiver: x}\nreceivers: [{name: x}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Cluster.ListenAddress, s.Raft.ListenAddress = "127.0.0.1:0", "127.0.0.1:0"
	change(&s)
	n, err := app.Open(t.Context(), app.Options{Settings: s, Logger: logger, Overrides: app.Overrides{NoWeb: true}})
	if err == nil {
		t.Cleanup(func() { _ = n.Close(context.Background()) })
	}
	return n, err
}

func TestOwnCertificatesBetweenNodes(t *testing.T) {
	own := writeOwnPKI(t)
	var log logBuffer
	a, err := onLoopbackWith(t, slog.New(slog.NewTextHandler(&log, nil)), func(s *app.Settings) { s.Cluster.TLSConfigFile = own })
	if err != nil {
		t.Fatal(err)
	}
	<-a.Ready()
	b, err := onLoopback(t, func(s *app.Settings) { s.Cluster.TLSConfigFile, s.Cluster.Peers = own, []string{a.GossipAddress()} })
	if err != nil {
		t.Fatal(err)
	}
	<-b.Ready()
	if x, y := a.Cluster().Status().Cluster.ID, b.Cluster().Status().Cluster.ID; x != y || x == "" {
		t.Errorf("clusters %q and %q", x, y)
	}
	if s := b.Cluster().CA.Security(t.Context()); !s.Own || s.Certificate == nil {
		t.Errorf("security %+v", s)
	}
	// A client without a certificate is refused, and that is logged, because certificates expire
	// unnoticed.
	if conn, err := tls.Dial("tcp", a.Cluster().RaftAddress(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"tocsin-raft/1"}}); err == nil {
		_, err = conn.Read(make([]byte, 1))
		_ = conn.Close()
		if err == nil {
			t.Error("a client without a certificate got a response")
		}
	}
	for end := time.Now().Add(realTimeout); !strings.Contains(log.String(), "provide a certificate"); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the refusal was not logged:\n%s", log.String())
		}
	}
	// A node with certificates from Tocsin's own CA cannot join.
	c, err := onLoopback(t, func(s *app.Settings) { s.Cluster.Peers = []string{a.GossipAddress()} })
	if err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(realTimeout); !strings.Contains(c.Cluster().Status().Node.Waiting, "tls"); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the node without them is %+v", c.Cluster().Status())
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
	good := writeOwnPKI(t)
	b, err := os.ReadFile(good)
	if err != nil {
		t.Fatal(err)
	}
	from := func(name, old, new string) string {
		path := filepath.Join(filepath.Dir(good), name)
		if err := os.WriteFile(path, []byte(strings.Replace(string(b), old, new, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for want, c := range map[string]struct{ token, tls string }{
		"no such file":                 {token: filepath.Join(dir, "none")},
		"a token begins with":          {token: write("noise", "hello")},
		"mistyped":                     {token: write("typo", "tocsin-join-1-aaaa")},
		"mutually exclusive":           {token: write("both", "x"), tls: good},
		"no tls_server_config":         {tls: write("empty", "{}")},
		"client_ca_file":               {tls: from("noca.yml", "  client_ca_file: ca.pem\n  client_auth_type: VerifyClientCertIfGiven\n", "")},
		"name this node's certificate": {tls: from("noclient.yml", "tls_client_config:\n  cert_file: node.pem\n  key_file: node.key\n", "tls_client_config:\n")},
		"field nonsense not found":     {tls: from("strict.yml", "tls_server_config:", "nonsense: 1\ntls_server_config:")},
	} {
		_, err := onLoopback(t, func(s *app.Settings) { s.Cluster.JoinTokenFile, s.Cluster.TLSConfigFile = c.token, c.tls })
		if err == nil || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q in it", err, want)
		}
	}
}

// A member starts without its certificates, reports that, and recovers when they are restored. A
// new node does not start.
func TestMissingOwnCertificates(t *testing.T) {
	own := writeOwnPKI(t)
	text, err := os.ReadFile(own)
	if err != nil {
		t.Fatal(err)
	}
	path, dir := strings.Replace(own, "tls.yml", "tls-b.yml", 1), t.TempDir()
	put := func() {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a, err := onLoopback(t, func(s *app.Settings) { s.Cluster.TLSConfigFile = own })
	if err != nil {
		t.Fatal(err)
	}
	<-a.Ready()
	var log logBuffer
	start := func() (*app.Node, error) {
		return onLoopbackWith(t, slog.New(slog.NewTextHandler(&log, nil)), func(s *app.Settings) {
			s.DataDir, s.Cluster.TLSConfigFile, s.Cluster.Peers = dir, path, []string{a.GossipAddress()}
		})
	}
	if _, err := start(); err == nil || !strings.Contains(err.Error(), "no such file") || !strings.Contains(err.Error(), "tls-b.yml") || !strings.Contains(err.Error(), "put the file in place") {
		t.Fatalf("a new node without the file: %v", err)
	}
	put()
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
		t.Errorf("Examine() = %+v", responses)
	}
	if !strings.Contains(log.String(), "Failed to load --cluster.tls-config") {
		t.Errorf("nothing in the log:\n%s", log.String())
	}
	if status := statusOf(t, b); !strings.Contains(status, "tls-b.yml") {
		t.Errorf("its status is %s", status)
	}
	put()
	for end := time.Now().Add(realTimeout); !b.Cluster().Status().Cluster.Quorum.Held; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the file is back, and the node is %+v", b.Cluster().Status())
		}
	}
}

// TestStatusNeedsNoDisk checks I15. Opening a pipe without a writer blocks like a file on a hung
// disk.
func TestStatusNeedsNoDisk(t *testing.T) {
	own := writeOwnPKI(t)
	n, err := onLoopback(t, func(s *app.Settings) { s.Cluster.TLSConfigFile = own })
	if err != nil {
		t.Fatal(err)
	}
	<-n.Ready()
	if err := os.Remove(own); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(own, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // unblock the reader
		if f, err := os.OpenFile(own, os.O_RDWR, 0); err == nil {
			_ = f.Close()
		}
	})
	statuses := make(chan string, 1)
	go func() { statuses <- statusOf(t, n) }()
	select {
	case status := <-statuses:
		if !strings.Contains(status, `"held":true`) || strings.Contains(status, "warnings") {
			t.Errorf("the status is %s", status)
		}
	case <-time.After(realTimeout):
		t.Error("the status waits for the disk")
	}
}

func statusOf(t *testing.T, n *app.Node) string {
	t.Helper()
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/api/tocsin/v1/status", nil))
	return w.Body.String()
}

// A node that waits for its peers has no quorum. Admitting a peer bootstraps the cluster there.
func TestAdmitOnNodeWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 0)
		n := l.newNode(0, 3, filepath.Join(t.TempDir(), "alertmanager.yml"))
		n.writeConfig(t, labConfig)
		withTLS(n)
		l.nodes = append(l.nodes, n)
		l.start(n)
		time.Sleep(5 * time.Second)
		n.mustDo(t, http.MethodPost, "/api/tocsin/v1/raft/admit", `{"address":"10.0.0.2:9094"}`)
		l.awaitOneCluster(n)
	})
}
