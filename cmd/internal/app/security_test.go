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
	"testing/synctest"
	"time"

	"tocsin/cmd/internal/app"
)

// writeOwnPKI writes an operator's own CA, one certificate for all nodes, and the file for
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
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "node"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv4(10, 0, 0, 1), net.IPv4(10, 0, 0, 2)},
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
	// Without an integration, the status would have a warning.
	writeFile(t, s.ConfigFile, "route: {receiver: x}\nreceivers: [{name: x, webhook_configs: [{url: 'http://127.0.0.1:1/'}]}]\n")
	s.Cluster.ListenAddress = "127.0.0.1:0"
	configure(&s)
	n, err := app.Open(t.Context(), app.Options{Settings: s, Logger: logger, Overrides: app.Overrides{NoWeb: true}})
	if err == nil {
		t.Cleanup(func() { _ = n.Close(context.Background()) })
	}
	return n, err
}

// newNodesWithOwnCertificates returns nodes that are not started yet. The first bootstraps a cluster
// alone, and is the only peer of the others.
func newNodesWithOwnCertificates(t *testing.T, size int, tlsConfig string) *testCluster {
	t.Helper()
	tc := newPartitionedCluster(t, size)
	tc.net.Heal()
	for _, n := range tc.nodes {
		s := &n.opts.Settings
		s.Raft = app.DefaultSettings().Raft
		s.Cluster.TLSConfigFile = tlsConfig
		s.Cluster.Peers = []string{tc.nodes[0].host.Address(clusterPort)}
	}
	tc.nodes[0].opts.Settings.Cluster.Peers = nil
	return tc
}

// startMember starts a node, and waits until it is a member.
func (tc *testCluster) startMember(n *testNode) {
	tc.t.Helper()
	tc.start(n)
	waitFor(tc.t, time.Minute, "the node is a member", func() bool { return isClosed(n.Ready()) })
}

func TestOwnCertificatesBetweenNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newNodesWithOwnCertificates(t, 3, writeOwnPKI(t))
		a, b, c := tc.nodes[0], tc.nodes[1], tc.nodes[2]
		var log logBuffer
		a.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
		tc.startMember(a)
		tc.startMember(b)
		if x, y := a.Cluster().Status().Cluster.ID, b.Cluster().Status().Cluster.ID; x != y || x == "" {
			t.Errorf("cluster IDs are %q and %q, want the same", x, y)
		}
		if s := b.Cluster().Enrollment.Security(t.Context()); !s.Own || s.CertificateEnds.IsZero() {
			t.Errorf("Security() = %+v, want the operator's own certificate", s)
		}

		// A client without a certificate is refused, and that is logged, because certificates expire
		// unnoticed.
		raw, err := c.host.Dial(t.Context(), a.Cluster().Address())
		if err != nil {
			t.Fatal(err)
		}
		conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"tocsin-raft/1"}})
		defer conn.Close()
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			t.Error("a client without a certificate got a response")
		}
		waitFor(t, time.Minute, "the refusal is logged", func() bool { return strings.Contains(log.String(), "provide a certificate") })

		// A node without the operator's certificates cannot join.
		c.opts.Settings.Cluster.TLSConfigFile = ""
		tc.start(c)
		waitFor(t, time.Minute, "the node waits because of TLS", func() bool { return strings.Contains(c.Cluster().Status().Node.Waiting, "tls") })
		if len(a.Cluster().Status().Peers) > 3 || a.Cluster().Peers.Quorum().Voters > 2 {
			t.Errorf("an unauthorized node joined: %+v", a.Cluster().Status())
		}
	})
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
		"mistyped":                     {token: write("typo", "\uFEFFtocsin-join-1-aaaa")},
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
	synctest.Test(t, func(t *testing.T) {
		tlsConfig := writeOwnPKI(t)
		text, err := os.ReadFile(tlsConfig)
		if err != nil {
			t.Fatal(err)
		}
		tc := newNodesWithOwnCertificates(t, 2, tlsConfig)
		tc.startMember(tc.nodes[0])
		b := tc.nodes[1]
		path := strings.Replace(tlsConfig, "tls.yml", "tls-b.yml", 1)
		var log logBuffer
		b.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
		b.opts.Settings.Cluster.TLSConfigFile = path
		if err := tc.open(b); err == nil || !containsAll(err.Error(), []string{"no such file", "tls-b.yml", "put the file in place"}) {
			t.Fatalf("starting a new node without the file = %v, want an error that names the file and the fix", err)
		}
		writeFile(t, path, string(text))
		tc.startMember(b)
		tc.stopPods(b)

		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := tc.open(b); err != nil {
			t.Fatalf("a member does not start without the file: %v", err)
		}
		responses := b.Examine(t.Context())
		if len(responses) == 0 || responses[0].Facts == nil || !strings.Contains(responses[0].Facts.TLSProblem, "tls-b.yml") || responses[0].Facts.Cluster.Quorum.Held {
			t.Errorf("Examine() = %+v, want a TLS problem that names tls-b.yml, and no quorum", responses)
		}
		if !strings.Contains(log.String(), "Failed to load --cluster.tls-config") {
			t.Errorf("the log does not report the missing file:\n%s", log.String())
		}
		b.wantStatus(t, "tls-b.yml")
		writeFile(t, path, string(text))
		waitFor(t, time.Minute, "the quorum is back", func() bool { return b.Cluster().Status().Cluster.Quorum.Held })
	})
}

// TestStatusNeedsNoDisk checks that the status responds while the disk hangs (I15). Opening a pipe
// without a writer blocks like a file on a hung disk.
func TestStatusNeedsNoDisk(t *testing.T) {
	tlsConfig := writeOwnPKI(t)
	n, err := openOnLoopback(t, func(s *app.Settings) { s.Cluster.TLSConfigFile = tlsConfig })
	if err != nil {
		t.Fatal(err)
	}
	isHealthy := func(status string) bool {
		// A new node is ready a moment before it runs its first configuration.
		return strings.Contains(status, `"held":true`) && strings.Contains(status, `"config_rev":1`) && !strings.Contains(status, "warnings")
	}
	waitFor(t, realTimeout, "the node is healthy", func() bool { return isHealthy(statusOf(t, n)) })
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
		if !isHealthy(status) {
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
