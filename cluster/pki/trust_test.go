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
	now  time.Time
	kept []byte
	full error // returned by Save
}

func open(t *testing.T, id model.NodeID, kept []byte) *node {
	t.Helper()
	n := &node{now: time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)}
	var err error
	n.Trust, err = pki.Open(pki.Options{
		Node: id, Saved: kept, Now: func() time.Time { return n.now }, Logger: slog.New(slog.DiscardHandler),
		Save: func(b []byte) error {
			if n.full == nil {
				n.kept = b
			}
			return n.full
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
	for _, n := range []*node{n, open(t, "n1", n.kept)} {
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
		t.Error("a member has not signed its own certificate once")
	}
	first := n.Certificate()
	n.now = n.now.Add(59 * 24 * time.Hour)
	if follow(t, n, a) {
		t.Error("renewed before two thirds of its life")
	}
	n.now = n.now.Add(2 * 24 * time.Hour)
	if !follow(t, n, a) || n.Certificate().Equal(first) || !n.Certificate().NotAfter.After(first.NotAfter) {
		t.Error("not renewed after two thirds of its life")
	}
	a.RenewBefore = n.now.Add(time.Minute).Truncate(time.Second) // from a clock that is ahead
	second := n.Certificate()
	if !follow(t, n, a) || n.Certificate().Equal(second) || follow(t, n, a) {
		t.Error("not renewed exactly once after RenewBefore was set")
	}
	again := open(t, "n1", n.kept)
	if !again.Certificate().Equal(n.Certificate()) || !again.Bundle().Has(pki.FingerprintOf(n.Bundle()[0])) {
		t.Error("the certificate was not saved")
	}
	renamed := open(t, "n2", n.kept)
	if renamed.Cluster() != "" || !follow(t, renamed, a) || renamed.Cluster() != "red" {
		t.Error("a node under a new ID uses its old certificate")
	}
}

func TestFailedSaveIsRetried(t *testing.T) {
	n := open(t, "n1", nil)
	a := newCARing(t, "red", n.now)
	n.full = errors.New("no space")
	if _, err := n.Follow(a, 1, pki.Ring{}); !errors.Is(err, n.full) {
		t.Errorf("follow: %v", err)
	}
	n.full = nil
	follow(t, n, a)
	if open(t, "n1", n.kept).Cluster() != "red" {
		t.Error("the failed save was not retried")
	}
}

func TestDamagedFileIsIgnored(t *testing.T) {
	n := open(t, "n1", nil)
	follow(t, n, newCARing(t, "red", n.now))
	for name, b := range map[string][]byte{"noise": []byte("noise"), "half": n.kept[:len(n.kept)/2], "empty object": []byte("{}")} {
		if open(t, "n1", b).Cluster() != "" {
			t.Errorf("%s: a certificate was read", name)
		}
	}
}

// handshake connects two nodes over a pipe and verifies the peer on both sides.
func handshake(t *testing.T, client, server *node) (byClient, byServer error) {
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
	_, byClient = client.Verify(c.ConnectionState())
	_, byServer = server.Verify(s.ConnectionState())
	return byClient, byServer
}

func TestVerifyOnBothSides(t *testing.T) {
	a, b, stranger, blue := open(t, "a", nil), open(t, "b", nil), open(t, "s", nil), open(t, "c", nil)
	red := newCARing(t, "red", a.now)
	follow(t, a, red)
	follow(t, b, red)
	follow(t, blue, newCARing(t, "blue", a.now))
	for name, c := range map[string]struct {
		client, server     *node
		byClient, byServer error
	}{
		"members":           {a, b, nil, nil},
		"a stranger calls":  {stranger, b, pki.ErrNotEnrolled, pki.ErrProvisional},
		"calls a stranger":  {a, stranger, pki.ErrProvisional, pki.ErrNotEnrolled},
		"of other clusters": {a, blue, pki.ErrOtherCluster, pki.ErrOtherCluster},
	} {
		byClient, byServer := handshake(t, c.client, c.server)
		if !errors.Is(byClient, c.byClient) || !errors.Is(byServer, c.byServer) {
			t.Errorf("%s: client %v, server %v", name, byClient, byServer)
		}
	}
	b.SetRemoved(map[model.NodeID]bool{"a": true})
	if byClient, byServer := handshake(t, a, b); byClient != nil || !errors.Is(byServer, pki.ErrRemoved) {
		t.Errorf("removed: client %v, server %v", byClient, byServer)
	}
	a.now = a.now.Add(91 * 24 * time.Hour) // its clock is wrong
	if byClient, _ := handshake(t, a, b); !errors.Is(byClient, pki.ErrExpired) {
		t.Errorf("expired: %v", byClient)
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
		t.Errorf("logged %d times, counted %d:\n%s", got, r.Count(), &log)
	}
}
