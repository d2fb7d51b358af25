package nodeauth_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"reflect"
	"testing"

	"tocsin/cluster/nodeauth"
	"tocsin/fsm/model"
)

// node is a Trust with its own disk.
type node struct {
	*nodeauth.Trust
	saved     []byte
	saves     int
	saveErr   error // returned by Save
	enrolling bool
}

func newNode(t *testing.T) *node {
	t.Helper()
	n := &node{}
	var err error
	n.Trust, err = nodeauth.NewTrust(nodeauth.Options{Save: func(b []byte) error {
		if n.saveErr == nil {
			n.saved, n.saves = b, n.saves+1
		}
		return n.saveErr
	}})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func credentialsOf(cluster model.ClusterID) nodeauth.Credentials {
	return nodeauth.Credentials{Cluster: cluster, Ring: nodeauth.NewRing(), Rev: 9}
}

func newMember(t *testing.T, c nodeauth.Credentials) *node {
	t.Helper()
	n := newNode(t)
	if err := n.Adopt(c); err != nil {
		t.Fatal(err)
	}
	return n
}

// restart returns a node that has loaded what n has saved.
func restart(t *testing.T, n *node) *node {
	t.Helper()
	next := newNode(t)
	if err := next.Load(n.saved); err != nil {
		t.Fatal(err)
	}
	return next
}

// A joining node replays all of the cluster's old states, and may restart while doing so.
func TestAdopt(t *testing.T) {
	current := credentialsOf("red")
	for name, c := range map[string]struct {
		next    nodeauth.Credentials
		adopted bool
	}{
		"the same":            {current, false},
		"an earlier revision": {nodeauth.Credentials{Cluster: "red", Ring: nodeauth.NewRing(), Rev: current.Rev - 1}, false},
		"a later revision":    {nodeauth.Credentials{Cluster: "red", Ring: nodeauth.NewRing(), Rev: current.Rev + 1}, true},
		"another cluster":     {nodeauth.Credentials{Cluster: "blue", Ring: nodeauth.NewRing()}, true},
	} {
		want := current
		if c.adopted {
			want = c.next
		}
		running := newMember(t, current)
		for _, n := range []*node{restart(t, running), running} {
			before := n.saves
			if err := n.Adopt(c.next); err != nil || !reflect.DeepEqual(n.Credentials(), want) || (n.saves > before) != c.adopted {
				t.Errorf("%s: Adopt() = %v, with %+v in use and %d saves; want adopted = %t", name, err, n.Credentials(), n.saves-before, c.adopted)
			}
		}
		if got := restart(t, running).Credentials(); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: after a restart, Credentials() = %+v, want %+v", name, got, want)
		}
	}
}

func TestFailedSaveIsRetried(t *testing.T) {
	n, red := newNode(t), credentialsOf("red")
	n.saveErr = errors.New("no space")
	if err := n.Adopt(red); !errors.Is(err, n.saveErr) || n.Cluster() != "red" {
		t.Errorf("Adopt() = %v with cluster %q, want the error from Save, and the key in use", err, n.Cluster())
	}
	n.saveErr = nil
	if err := n.Adopt(red); err != nil || restart(t, n).Cluster() != "red" {
		t.Errorf("Adopt() = %v, want the failed save to be retried", err)
	}
}

func TestMalformedCredentialsAreRefused(t *testing.T) {
	n := newMember(t, credentialsOf("red"))
	for name, b := range map[string][]byte{"noise": []byte("noise"), "half": n.saved[:len(n.saved)/2], "empty object": []byte("{}")} {
		if err := n.Load(b); !errors.Is(err, nodeauth.ErrMalformed) || n.Cluster() != "red" {
			t.Errorf("%s: Load() = %v, want ErrMalformed and no change", name, err)
		}
	}
	if err := n.Adopt(nodeauth.Credentials{Cluster: "blue"}); !errors.Is(err, nodeauth.ErrMalformed) || n.Cluster() != "red" || n.saves != 1 {
		t.Errorf("Adopt() without a key = %v, want ErrMalformed and no change (cluster: %q, saves: %d)", err, n.Cluster(), n.saves)
	}
}

func TestForget(t *testing.T) {
	red := credentialsOf("red")
	n, peer := newMember(t, red), newMember(t, red)
	n.Forget()
	if _, shared := n.GossipKeys(); shared || readsGossip(n, peer) || n.Cluster() != "" || len(n.Credentials().Ring.Keys) > 0 {
		t.Errorf("Credentials() = %+v, want none, and no shared gossip key (shared: %t, reads gossip: %t)", n.Credentials(), shared, readsGossip(n, peer))
	}
}

// connect runs a TLS handshake over a pipe, and returns the state of both sides.
func connect(t *testing.T, client, server *tls.Config) (clientState, serverState tls.ConnectionState, err error) {
	a, b := net.Pipe()
	defer b.Close()
	c, s := tls.Client(a, client), tls.Server(b, server)
	done := make(chan error, 1)
	go func() {
		err := c.HandshakeContext(t.Context())
		_, _ = io.Copy(io.Discard, a) // the server may send an alert
		done <- err
	}()
	err = s.HandshakeContext(t.Context())
	_ = b.Close()
	err = errors.Join(err, <-done)
	return c.ConnectionState(), s.ConnectionState(), err
}

func configsOf(t *testing.T, client, server *node) (clientConfig, serverConfig *tls.Config) {
	t.Helper()
	clientConfig, clientErr := client.ClientConfig(client.enrolling)
	serverConfig, serverErr := server.ServerConfig(server.enrolling)
	if err := errors.Join(clientErr, serverErr); err != nil {
		t.Fatal(err)
	}
	return clientConfig, serverConfig
}

// handshake connects two nodes, and verifies the peer on both sides.
func handshake(t *testing.T, client, server *node) (clientErr, serverErr error) {
	t.Helper()
	clientConfig, serverConfig := configsOf(t, client, server)
	c, s, err := connect(t, clientConfig, serverConfig)
	if err != nil {
		t.Fatal(err)
	}
	return client.Verify(c), server.Verify(s)
}

func TestVerifyOnBothSides(t *testing.T) {
	red := credentialsOf("red")
	a, b, stranger, enrolling := newMember(t, red), newMember(t, red), newNode(t), newMember(t, red)
	enrolling.enrolling = true
	for name, c := range map[string]struct {
		client, server       *node
		clientErr, serverErr error
	}{
		"two members":            {a, b, nil, nil},
		"client is not enrolled": {stranger, b, nodeauth.ErrNotEnrolled, nodeauth.ErrProvisional},
		"server is not enrolled": {a, stranger, nodeauth.ErrProvisional, nodeauth.ErrNotEnrolled},
		"neither is enrolled":    {stranger, stranger, nodeauth.ErrNotEnrolled, nodeauth.ErrNotEnrolled},
		"the process's own key":  {enrolling, b, nil, nodeauth.ErrProvisional},
		"different clusters":     {a, newMember(t, credentialsOf("blue")), nodeauth.ErrOtherCluster, nodeauth.ErrOtherCluster},
		"an impostor":            {a, newMember(t, credentialsOf("red")), nodeauth.ErrUnknownKey, nodeauth.ErrUnknownKey},
	} {
		clientErr, serverErr := handshake(t, c.client, c.server)
		if !errors.Is(clientErr, c.clientErr) || !errors.Is(serverErr, c.serverErr) {
			t.Errorf("%s: client error = %v, server error = %v; want %v, %v", name, clientErr, serverErr, c.clientErr, c.serverErr)
		}
	}
}

// The cluster's certificate is public: a member shows it to anyone who connects.
func TestForgedCertificatesAreRefused(t *testing.T) {
	server := newMember(t, credentialsOf("red"))
	impostor, serverConfig := configsOf(t, newMember(t, credentialsOf("red")), server)
	genuine, own := serverConfig.Certificates[0].Certificate[0], impostor.Certificates[0]

	impostor.Certificates = []tls.Certificate{{Certificate: [][]byte{genuine}, PrivateKey: own.PrivateKey}}
	if _, _, err := connect(t, impostor, serverConfig); err == nil {
		t.Error("the handshake succeeded with a copied certificate")
	}
	for name, c := range map[string]struct {
		certificates []tls.Certificate
		want         error
	}{
		"no certificate":               {nil, nodeauth.ErrNoCertificate},
		"the genuine one comes second": {[]tls.Certificate{{Certificate: [][]byte{own.Certificate[0], genuine}, PrivateKey: own.PrivateKey}}, nodeauth.ErrUnknownKey},
	} {
		impostor.Certificates = c.certificates
		_, state, err := connect(t, impostor, serverConfig)
		if err != nil {
			t.Fatal(err)
		}
		if err := server.Verify(state); !errors.Is(err, c.want) || nodeauth.Hint(err) == "" {
			t.Errorf("%s: Verify() = %v, want %v with a hint", name, err, c.want)
		}
	}
	if err := server.Verify(tls.ConnectionState{PeerCertificates: []*x509.Certificate{{}}}); !errors.Is(err, nodeauth.ErrForeign) {
		t.Errorf("a web server's certificate: Verify() = %v, want ErrForeign", err)
	}
}

// With the operator's own certificates, the handshake does the verification.
func TestExternalCertificates(t *testing.T) {
	own := &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert}
	load := func() (*tls.Config, error) { return own, nil }
	trust, err := nodeauth.NewTrust(nodeauth.Options{External: &nodeauth.ExternalCerts{ServerConfig: load, ClientConfig: load}})
	if err != nil {
		t.Fatal(err)
	}
	for _, enrolling := range []bool{false, true} {
		n := &node{Trust: trust, enrolling: enrolling}
		if client, server := configsOf(t, n, n); client != own || server != own {
			t.Errorf("enrolling = %t: the operator's configuration is not used", enrolling)
		}
	}
	if err := trust.Verify(tls.ConnectionState{PeerCertificates: []*x509.Certificate{{}}}); err != nil {
		t.Errorf("Verify() = %v, want nil", err)
	}
	if err := trust.Verify(tls.ConnectionState{}); !errors.Is(err, nodeauth.ErrNoCertificate) {
		t.Errorf("Verify() without a certificate = %v, want ErrNoCertificate", err)
	}
}
