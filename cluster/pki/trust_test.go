package pki_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/pki"
	"tocsin/fsm/model"
)

// node is a Trust with its own clock and disk.
type node struct {
	*pki.Trust
	now     time.Time
	saved   []byte
	saveErr error // returned by Save
}

func open(t *testing.T, id model.NodeID, saved []byte) *node {
	t.Helper()
	n := &node{now: time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)}
	var err error
	n.Trust, err = pki.Open(pki.Options{
		Node: id, Saved: saved, Now: func() time.Time { return n.now }, Logger: slog.New(slog.DiscardHandler),
		Save: func(b []byte) error {
			if n.saveErr == nil {
				n.saved = b
			}
			return n.saveErr
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func newCARing(t *testing.T, cluster model.ClusterID, now time.Time) pki.CARing {
	t.Helper()
	a, err := pki.NewCA(cluster, now)
	if err != nil {
		t.Fatal(err)
	}
	it, err := a.Item(now)
	if err != nil {
		t.Fatal(err)
	}
	ring, _ := pki.Ring{}.Add(it)
	return pki.CARing{Ring: ring}
}

func follow(t *testing.T, n *node, a pki.CARing) bool {
	t.Helper()
	changed, err := n.Follow(a, 1, pki.Ring{})
	if err != nil {
		t.Fatal(err)
	}
	return changed
}

// A joining node replays all of the cluster's old states, and may restart while doing so.
func TestOlderStateIsNotFollowed(t *testing.T) {
	n := open(t, "n1", nil)
	replaced, used := newCARing(t, "red", n.now), newCARing(t, "red", n.now)
	if _, err := n.Follow(used, 9, pki.Ring{}); err != nil {
		t.Fatal(err)
	}
	for _, n := range []*node{n, open(t, "n1", n.saved)} {
		if changed, err := n.Follow(replaced, 8, pki.Ring{}); err != nil || changed {
			t.Errorf("followed a retired CA: %v, %v", changed, err)
		}
	}
}

func TestMemberRenewsItsCertificate(t *testing.T) {
	n := open(t, "n1", nil)
	a := newCARing(t, "red", n.now)
	if n.Certificate() != nil || n.Cluster() != "" {
		t.Error("a new node has a certificate")
	}
	if !follow(t, n, a) || n.Cluster() != "red" || follow(t, n, a) {
		t.Error("a new member did not issue its own certificate exactly once")
	}
	first := n.Certificate()
	n.now = n.now.Add(59 * 24 * time.Hour)
	if follow(t, n, a) {
		t.Error("the certificate was renewed before two thirds of its lifetime")
	}
	n.now = n.now.Add(2 * 24 * time.Hour)
	if !follow(t, n, a) || n.Certificate().Equal(first) || !n.Certificate().NotAfter.After(first.NotAfter) {
		t.Error("the certificate was not renewed after two thirds of its lifetime")
	}
	a.RenewBefore = n.now.Add(time.Minute).Truncate(time.Second) // from a clock that is ahead
	second := n.Certificate()
	if !follow(t, n, a) || n.Certificate().Equal(second) || follow(t, n, a) {
		t.Error("not renewed exactly once after RenewBefore was set")
	}
	reopened := open(t, "n1", n.saved)
	if !reopened.Certificate().Equal(n.Certificate()) || !reopened.Bundle().Has(pki.FingerprintOf(n.Bundle()[0])) {
		t.Error("the certificate was not saved")
	}
	renamed := open(t, "n2", n.saved)
	if renamed.Cluster() != "" || !follow(t, renamed, a) || renamed.Cluster() != "red" {
		t.Error("a node under a new ID uses its old certificate")
	}
}

func TestFailedSaveIsRetried(t *testing.T) {
	n := open(t, "n1", nil)
	a := newCARing(t, "red", n.now)
	n.saveErr = errors.New("no space")
	if _, err := n.Follow(a, 1, pki.Ring{}); !errors.Is(err, n.saveErr) {
		t.Errorf("Follow() = %v, want the error from Save", err)
	}
	n.saveErr = nil
	follow(t, n, a)
	if open(t, "n1", n.saved).Cluster() != "red" {
		t.Error("the failed save was not retried")
	}
}

func TestDamagedFileIsIgnored(t *testing.T) {
	n := open(t, "n1", nil)
	follow(t, n, newCARing(t, "red", n.now))
	for name, b := range map[string][]byte{"noise": []byte("noise"), "half": n.saved[:len(n.saved)/2], "empty object": []byte("{}")} {
		if open(t, "n1", b).Cluster() != "" {
			t.Errorf("%s: a certificate was read", name)
		}
	}
}

// handshake connects two nodes over a pipe and verifies the peer on both sides.
func handshake(t *testing.T, client, server *node) (clientErr, serverErr error) {
	t.Helper()
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	cfg, err := server.ServerConfig()
	if err != nil {
		t.Fatal(err)
	}
	s := tls.Server(b, cfg)
	done := make(chan error, 1)
	go func() { done <- s.HandshakeContext(t.Context()) }()
	if cfg, err = client.ClientConfig(); err != nil {
		t.Fatal(err)
	}
	c := tls.Client(a, cfg)
	if err := errors.Join(c.HandshakeContext(t.Context()), <-done); err != nil {
		t.Fatal(err)
	}
	_, clientErr = client.Verify(c.ConnectionState())
	_, serverErr = server.Verify(s.ConnectionState())
	return clientErr, serverErr
}

func TestVerifyOnBothSides(t *testing.T) {
	a, b, stranger, blue := open(t, "a", nil), open(t, "b", nil), open(t, "s", nil), open(t, "c", nil)
	red := newCARing(t, "red", a.now)
	follow(t, a, red)
	follow(t, b, red)
	follow(t, blue, newCARing(t, "blue", a.now))
	for name, c := range map[string]struct {
		client, server       *node
		clientErr, serverErr error
	}{
		"two members":            {a, b, nil, nil},
		"client is not enrolled": {stranger, b, pki.ErrNotEnrolled, pki.ErrProvisional},
		"server is not enrolled": {a, stranger, pki.ErrProvisional, pki.ErrNotEnrolled},
		"different clusters":     {a, blue, pki.ErrOtherCluster, pki.ErrOtherCluster},
	} {
		clientErr, serverErr := handshake(t, c.client, c.server)
		if !errors.Is(clientErr, c.clientErr) || !errors.Is(serverErr, c.serverErr) {
			t.Errorf("%s: client error = %v, server error = %v; want %v, %v", name, clientErr, serverErr, c.clientErr, c.serverErr)
		}
	}
	b.SetRemoved(map[model.NodeID]bool{"a": true})
	if clientErr, serverErr := handshake(t, a, b); clientErr != nil || !errors.Is(serverErr, pki.ErrRemoved) {
		t.Errorf("removed client: client error = %v, server error = %v; want nil, ErrRemoved", clientErr, serverErr)
	}
	a.now = a.now.Add(91 * 24 * time.Hour) // the client's clock is wrong
	if clientErr, _ := handshake(t, a, b); !errors.Is(clientErr, pki.ErrExpired) {
		t.Errorf("expired certificate: client error = %v, want ErrExpired", clientErr)
	}
}

func TestRefusalsAreThrottledPerHost(t *testing.T) {
	var log bytes.Buffer
	r := &pki.Refusals{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	for i := range 10 {
		for _, host := range []string{"10.0.0.1", "10.0.0.2"} {
			r.Log("refused", &net.TCPAddr{IP: net.ParseIP(host), Port: 1000 + i}, pki.ErrExpired)
		}
	}
	if got := strings.Count(log.String(), "refused"); got != 2 || r.Count() != 20 || !strings.Contains(log.String(), "next=") {
		t.Errorf("logged %d times, counted %d; want 2 records with a hint and a count of 20:\n%s", got, r.Count(), &log)
	}
}
