package transport_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/transport"
)

func start(t *testing.T, m *transport.Mux) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := m.Run(ctx); err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	return func() { cancel(); wg.Wait() }
}

// echo responds to each connection on l with tag followed by the bytes received.
func echo(wg *sync.WaitGroup, l net.Listener, tag string) {
	wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer c.Close()
				b := make([]byte, 5)
				if _, err := io.ReadFull(c, b); err == nil {
					_, _ = c.Write(append([]byte(tag), b...))
				}
			})
		}
	})
}

func roundTrip(t *testing.T, c net.Conn) string {
	t.Helper()
	defer c.Close()
	if _, err := c.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(c)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func loopback(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// serverTLS returns the configuration of a server that accepts any client.
func serverTLS(t *testing.T) transport.TLSFunc {
	t.Helper()
	leaf := newTestCA(t).leaf(t, 1)
	return func(string) (*tls.Config, error) { return &tls.Config{Certificates: []tls.Certificate{leaf}}, nil }
}

func anyServer(string) (*tls.Config, error) { return &tls.Config{InsecureSkipVerify: true}, nil }

func TestProtocolsOverLoopback(t *testing.T) {
	m := transport.NewMux(transport.MuxOptions{Listener: loopback(t), TLS: serverTLS(t)})
	var wg sync.WaitGroup
	echo(&wg, m.Protocol(transport.ProtocolRaft), "raft ")
	echo(&wg, m.Protocol(transport.ProtocolRPC), "rpc ")
	stop := start(t, m)
	d := transport.Dialer{TLS: anyServer}
	for protocol, want := range map[string]string{transport.ProtocolRaft: "raft hello", transport.ProtocolRPC: "rpc hello"} {
		c, err := d.Connect(t.Context(), m.Addr().String(), protocol)
		if err != nil {
			t.Fatal(err)
		}
		if got := roundTrip(t, c); got != want {
			t.Errorf("%s responded with %q, want %q", protocol, got, want)
		}
	}
	stop()
	wg.Wait()
}

func TestUnknownProtocolIsRefused(t *testing.T) {
	refusals := make(chan error, 1)
	m := transport.NewMux(transport.MuxOptions{
		Listener: loopback(t), TLS: serverTLS(t), OnHandshakeError: func(_ net.Addr, err error) { refusals <- err },
	})
	_, _ = m.Protocol(transport.ProtocolRaft), m.Protocol(transport.ProtocolGossip)
	defer start(t, m)()
	d := transport.Dialer{TLS: anyServer}
	for _, protocol := range []string{"tocsin-nobody/9", transport.ProtocolGossip} {
		if _, err := d.Connect(t.Context(), m.Addr().String(), protocol); err == nil {
			t.Fatalf("negotiated %s", protocol)
		} else if strings.Contains(err.Error(), "internal error") { // a node that is stopping has no such error
			t.Errorf("%s: the client's error is %v, want a closed connection", protocol, err)
		}
		if err := <-refusals; !strings.Contains(err.Error(), "unknown protocol") {
			t.Errorf("%s was refused with %v, want an unknown protocol", protocol, err)
		}
	}
}

func TestSilentConnectionIsClosedAfterTheHandshakeTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		l, err := n.Host("10.0.0.1").Listen(9094)
		if err != nil {
			t.Fatal(err)
		}
		m := transport.NewMux(transport.MuxOptions{Listener: l, TLS: serverTLS(t), MaxUnidentified: 4})
		defer start(t, m)()
		begin := time.Now()
		var conns []net.Conn
		for range 3 {
			c, err := n.Host("10.0.0.2").Dial(t.Context(), "10.0.0.1:9094")
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			conns = append(conns, c)
			synctest.Wait()
		}
		// The third connection exceeds the limit and is closed immediately. The first two are
		// closed after the timeout.
		for i, want := range []time.Duration{5 * time.Second, 5 * time.Second, 0} {
			if i == 2 {
				begin = time.Now()
			}
			if _, err := conns[i].Read(make([]byte, 1)); err == nil {
				t.Fatalf("connection %d is still open", i)
			}
			if took := time.Since(begin); took != want {
				t.Errorf("connection %d was closed after %v, want %v", i, took, want)
			}
		}
	})
}

// failingListener fails to accept for a while.
type failingListener struct {
	net.Listener
	until time.Time
}

func (f failingListener) Accept() (net.Conn, error) {
	if time.Now().Before(f.until) {
		return nil, syscall.EMFILE
	}
	return f.Listener.Accept()
}

// A node that runs out of file descriptors for an hour accepts connections again afterwards.
func TestMuxRetriesFailedAccept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := clustertest.New(1).Host("10.0.0.1")
		l, err := host.Listen(9094)
		if err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		m := transport.NewMux(transport.MuxOptions{
			Listener: failingListener{l, time.Now().Add(time.Hour)},
			TLS:      serverTLS(t),
			Logger:   slog.New(slog.NewTextHandler(&log, nil)),
		})
		stop := start(t, m)
		var wg sync.WaitGroup
		raft := m.Protocol(transport.ProtocolRaft)
		echo(&wg, raft, "raft:")
		time.Sleep(time.Hour + 2*time.Second)
		c, err := (&transport.Dialer{Dial: host.Dial, TLS: anyServer}).Connect(t.Context(), "10.0.0.1:9094", transport.ProtocolRaft)
		if err != nil {
			t.Fatal(err)
		}
		if got := roundTrip(t, c); got != "raft:hello" {
			t.Errorf(`response = %q, want "raft:hello"`, got)
		}
		stop()
		wg.Wait()
		if lines := strings.Count(log.String(), "\n"); lines < 30 || lines > 61 {
			t.Errorf("logged %d times in an hour, want once a minute", lines)
		}
	})
}

func TestCloseEndsConnections(t *testing.T) {
	m := transport.NewMux(transport.MuxOptions{Listener: loopback(t), TLS: serverTLS(t)})
	l := m.Protocol(transport.ProtocolRaft)
	stop := start(t, m)
	d := transport.Dialer{TLS: anyServer}
	c, err := d.Connect(t.Context(), m.Addr().String(), transport.ProtocolRaft)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	stop()
	if _, err := accepted.Read(make([]byte, 1)); err == nil {
		t.Error("an accepted connection outlived the mux")
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept after close: %v, want net.ErrClosed", err)
	}
}

func TestListenerCanBeReopened(t *testing.T) {
	m := transport.NewMux(transport.MuxOptions{Listener: loopback(t), TLS: serverTLS(t)})
	defer start(t, m)()
	first := m.Protocol(transport.ProtocolRaft)
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	second := m.Protocol(transport.ProtocolRaft)
	echo(&wg, second, "again ")
	d := transport.Dialer{TLS: anyServer}
	c, err := d.Connect(t.Context(), m.Addr().String(), transport.ProtocolRaft)
	if err != nil {
		t.Fatal(err)
	}
	if got := roundTrip(t, c); got != "again hello" {
		t.Errorf(`response = %q, want "again hello"`, got)
	}
	_ = second.Close()
	wg.Wait()
}

// testCA signs certificates for tests.
type testCA struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	pool *x509.CertPool
}

func newTestCA(t *testing.T) *testCA {
	t.Helper()
	a := &testCA{pool: x509.NewCertPool()}
	a.key, a.cert = issue(t, nil, &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	a.pool.AddCert(a.cert)
	return a
}

func issue(t *testing.T, ca *testCA, tmpl *x509.Certificate) (*ecdsa.PrivateKey, *x509.Certificate) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	tmpl.NotBefore, tmpl.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	if tmpl.SerialNumber == nil {
		tmpl.SerialNumber = big.NewInt(1)
	}
	parent, signer := tmpl, key
	if ca != nil {
		parent, signer = ca.cert, ca.key
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, parent, &key.PublicKey, signer)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return key, cert
}

func (a *testCA) leaf(t *testing.T, serial int64) tls.Certificate {
	t.Helper()
	key, cert := issue(t, a, &x509.Certificate{
		SerialNumber: big.NewInt(serial),
		Subject:      pkix.Name{CommonName: "node"},
		DNSNames:     []string{"node.test"},
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
	return tls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: key}
}

func TestMutualTLSWithReload(t *testing.T) {
	ca := newTestCA(t)
	var current atomic.Pointer[tls.Certificate]
	first, second := ca.leaf(t, 100), ca.leaf(t, 200)
	current.Store(&first)
	m := transport.NewMux(transport.MuxOptions{
		Listener: loopback(t),
		TLS: func(string) (*tls.Config, error) {
			return &tls.Config{
				Certificates: []tls.Certificate{*current.Load()},
				ClientAuth:   tls.RequireAndVerifyClientCert,
				ClientCAs:    ca.pool,
			}, nil
		},
	})
	var wg sync.WaitGroup
	echo(&wg, m.Protocol(transport.ProtocolRaft), "raft ")
	echo(&wg, m.Protocol(transport.ProtocolRPC), "rpc ")
	stop := start(t, m)
	var serial atomic.Int64
	client := func(string) (*tls.Config, error) {
		return &tls.Config{
			Certificates: []tls.Certificate{first},
			RootCAs:      ca.pool,
			ServerName:   "node.test",
			VerifyConnection: func(s tls.ConnectionState) error {
				serial.Store(s.PeerCertificates[0].SerialNumber.Int64())
				return nil
			},
		}, nil
	}
	d := transport.Dialer{TLS: client}
	for _, want := range []int64{100, 200} {
		c, err := d.Connect(t.Context(), m.Addr().String(), transport.ProtocolRPC)
		if err != nil {
			t.Fatal(err)
		}
		if got := roundTrip(t, c); got != "rpc hello" {
			t.Errorf(`response = %q, want "rpc hello"`, got)
		}
		if serial.Load() != want {
			t.Errorf("server presented certificate %d, want %d", serial.Load(), want)
		}
		current.Store(&second)
	}
	stop()
	wg.Wait()
}

func TestTLSRefusesUnknownClients(t *testing.T) {
	ca, other := newTestCA(t), newTestCA(t)
	leaf, stranger := ca.leaf(t, 1), other.leaf(t, 1)
	m := transport.NewMux(transport.MuxOptions{
		Listener: loopback(t),
		TLS: func(string) (*tls.Config, error) {
			return &tls.Config{Certificates: []tls.Certificate{leaf}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ca.pool}, nil
		},
	})
	var wg sync.WaitGroup
	echo(&wg, m.Protocol(transport.ProtocolRaft), "")
	stop := start(t, m)
	config := func(cert tls.Certificate) transport.TLSFunc {
		return func(string) (*tls.Config, error) {
			return &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: ca.pool, ServerName: "node.test"}, nil
		}
	}
	for name, d := range map[string]transport.Dialer{
		"no certificate":      {TLS: anyServer},
		"foreign certificate": {TLS: config(stranger)},
		"known certificate":   {TLS: config(leaf)},
	} {
		c, err := d.Connect(t.Context(), m.Addr().String(), transport.ProtocolRaft)
		responded := false
		if err == nil {
			_, _ = c.Write([]byte("hello"))
			b, _ := io.ReadAll(c)
			responded = string(b) == "hello"
			_ = c.Close()
		}
		if want := name == "known certificate"; responded != want {
			t.Errorf("%s: got a response = %v, want %v (dial error: %v)", name, responded, want, err)
		}
	}
	// A protocol without a listener fails the handshake.
	d := transport.Dialer{TLS: config(leaf)}
	if _, err := d.Connect(t.Context(), m.Addr().String(), transport.ProtocolExchange); err == nil {
		t.Error("negotiated a protocol that has no listener")
	}
	stop()
	wg.Wait()
}

// The first byte distinguishes memberlist's streams from TLS and from other traffic.
func TestGossipSharesThePort(t *testing.T) {
	ca := newTestCA(t)
	leaf := ca.leaf(t, 1)
	streams, packets, err := transport.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer packets.Close()
	if tcp, udp := streams.Addr().String(), packets.LocalAddr().String(); tcp != udp {
		t.Errorf("TCP listens on %s, UDP on %s", tcp, udp)
	}
	m := transport.NewMux(transport.MuxOptions{
		Listener: streams,
		TLS:      func(string) (*tls.Config, error) { return &tls.Config{Certificates: []tls.Certificate{leaf}}, nil },
	})
	var wg sync.WaitGroup
	echo(&wg, m.Protocol(transport.ProtocolGossip), "gossip ")
	echo(&wg, m.Protocol(transport.ProtocolRaft), "raft ")
	stop := start(t, m)
	for first, want := range map[string]string{
		"\x00": "gossip \x00ello", "\x0a": "gossip \x0aello", "\xf4": "gossip \xf4ello", "h": "This is Tocsin's cluster port",
	} {
		c, err := net.Dial("tcp", m.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write([]byte(first + "ello"))
		if b, _ := io.ReadAll(c); !strings.HasPrefix(string(b), want) {
			t.Errorf("stream starting with %q: got %q, want %q", first, b, want)
		}
		_ = c.Close()
	}
	d := transport.Dialer{TLS: func(string) (*tls.Config, error) { return &tls.Config{RootCAs: ca.pool, ServerName: "node.test"}, nil }}
	c, err := d.Connect(t.Context(), m.Addr().String(), transport.ProtocolRaft)
	if err != nil {
		t.Fatal(err)
	}
	if got := roundTrip(t, c); got != "raft hello" {
		t.Errorf(`response over TLS = %q, want "raft hello"`, got)
	}
	stop()
	wg.Wait()
}
