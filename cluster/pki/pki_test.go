package pki_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/pki"
	"tocsin/fsm/model"
)

var now = time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)

func newCA(t *testing.T, cluster model.ClusterID) *pki.CA {
	t.Helper()
	a, err := pki.NewCA(cluster, now)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// certificate issues a node certificate through a certificate request.
func certificate(t *testing.T, a *pki.CA, node model.NodeID, at time.Time) *x509.Certificate {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	request, err := pki.NewRequest(node, key)
	if err != nil {
		t.Fatal(err)
	}
	r, err := pki.ParseRequest(request)
	if err != nil {
		t.Fatal(err)
	}
	c, err := a.Sign(r, at)
	if err != nil {
		t.Fatal(err)
	}
	if !key.PublicKey.Equal(c.PublicKey) {
		t.Fatal("the certificate is for another key")
	}
	return c
}

func TestBundleVerify(t *testing.T) {
	ours, successor := newCA(t, "red"), newCA(t, "red")
	impostor, blue := newCA(t, "red"), newCA(t, "blue")
	bundle := pki.Bundle{ours.Certificate, successor.Certificate}
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	provisional, err := pki.NewProvisional("n1", key, now)
	if err != nil {
		t.Fatal(err)
	}
	web := *provisional
	web.URIs = nil
	for name, c := range map[string]struct {
		chain []*x509.Certificate
		now   time.Time
		want  error
		text  string
	}{
		"signed by the current CA": {chain: []*x509.Certificate{certificate(t, ours, "n1", now)}},
		"signed by the next CA":    {chain: []*x509.Certificate{certificate(t, successor, "n1", now)}},
		"clock an hour off":        {chain: []*x509.Certificate{certificate(t, ours, "n1", now)}, now: now.Add(-time.Hour)},
		"clock at 1970":            {chain: []*x509.Certificate{certificate(t, ours, "n1", now)}, now: time.Unix(0, 0)},
		"a minute before expiry":   {chain: []*x509.Certificate{certificate(t, ours, "n1", now)}, now: now.Add(pki.NodeLifetime - time.Minute)},
		"no certificate":           {want: pki.ErrNoCertificate},
		"expired": {
			chain: []*x509.Certificate{certificate(t, ours, "n1", now)}, now: now.Add(pki.NodeLifetime + time.Minute),
			want: pki.ErrExpired, text: "node n1 was valid until 2030-04-02 03:04 UTC; the local time is 2030-04-02 03:05 UTC",
		},
		"signed by another cluster's CA": {
			chain: []*x509.Certificate{certificate(t, blue, "n1", now)},
			want:  pki.ErrOtherCluster, text: "node n1 belongs to cluster blue, this is cluster red",
		},
		"signed by an impostor": {chain: []*x509.Certificate{certificate(t, impostor, "n1", now)}, want: pki.ErrUnknownCA},
		// Only the first certificate of a chain counts.
		"impostor's certificate before a valid one": {
			chain: []*x509.Certificate{certificate(t, impostor, "n1", now), certificate(t, ours, "n1", now)},
			want:  pki.ErrUnknownCA,
		},
		"the CA's own certificate": {chain: []*x509.Certificate{ours.Certificate}, want: pki.ErrForeign},
		"provisional":              {chain: []*x509.Certificate{provisional}, want: pki.ErrProvisional},
		"web server certificate":   {chain: []*x509.Certificate{&web}, want: pki.ErrForeign},
		"removed node":             {chain: []*x509.Certificate{certificate(t, ours, "gone", now)}, want: pki.ErrRemoved, text: "gone"},
	} {
		at := c.now
		if at.IsZero() {
			at = now
		}
		subject, err := bundle.Verify(c.chain, pki.VerifyOptions{
			Cluster: "red", Now: at, Removed: func(id model.NodeID) bool { return id == "gone" },
		})
		if !errors.Is(err, c.want) || c.want == nil && subject != (pki.Name{Cluster: "red", Node: "n1"}) {
			t.Errorf("%s: Verify() = %v, %v; want error %v", name, subject, err, c.want)
		}
		if err != nil && !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: got %q, want it to contain %q", name, err, c.text)
		}
		if err != nil && pki.Hint(err) == "" {
			t.Errorf("%s: no hint for %v", name, err)
		}
	}
}

func TestNodeCertificate(t *testing.T) {
	a := newCA(t, "red")
	c := certificate(t, a, "n1", now)
	if c.IsCA || c.KeyUsage&x509.KeyUsageCertSign != 0 {
		t.Error("the certificate of a node can sign certificates")
	}
	if life := c.NotAfter.Sub(pki.IssuedAt(c)); life != pki.NodeLifetime {
		t.Errorf("valid for %v, want %v", life, pki.NodeLifetime)
	}
	if want := now.Add(60 * 24 * time.Hour); !pki.RenewAt(c).Equal(want) {
		t.Errorf("due at %v, want %v", pki.RenewAt(c), want)
	}
	// The standard library accepts the certificate too.
	pool := x509.NewCertPool()
	pool.AddCert(a.Certificate)
	if _, err := c.Verify(x509.VerifyOptions{Roots: pool, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
		t.Error(err)
	}
}

func TestBadNamesAreRefused(t *testing.T) {
	for _, id := range []string{"", "a/b", "a b", "ä", "a@b", "a%2fb", strings.Repeat("a", 129)} {
		if _, err := pki.NewCA(model.ClusterID(id), now); !errors.Is(err, pki.ErrBadName) {
			t.Errorf("NewCA(%q) = %v, want ErrBadName", id, err)
		}
		key, _ := pki.NewKey()
		if _, err := newCA(t, "red").Sign(pki.Request{Node: model.NodeID(id), Key: &key.PublicKey}, now); !errors.Is(err, pki.ErrBadName) {
			t.Errorf("Sign for node %q = %v, want ErrBadName", id, err)
		}
	}
}

func TestRequestsAreChecked(t *testing.T) {
	key, _ := pki.NewKey()
	good, err := pki.NewRequest("n1", key)
	if err != nil {
		t.Fatal(err)
	}
	forged := append([]byte(nil), good...)
	forged[len(forged)-1] ^= 1
	weak, err := ecdsa.GenerateKey(elliptic.P224(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	weakRequest, err := pki.NewRequest("n1", weak)
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{"empty": nil, "forged": forged, "truncated": good[:50], "another curve": weakRequest} {
		if _, err := pki.ParseRequest(b); !errors.Is(err, pki.ErrBadRequest) {
			t.Errorf("%s: ParseRequest() = %v, want ErrBadRequest", name, err)
		}
	}
}

func TestCARoundTrip(t *testing.T) {
	a, b := newCA(t, "red"), newCA(t, "red")
	key, err := a.MarshalKey()
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := pki.ParseCA(a.Certificate.Raw, key)
	if err != nil {
		t.Fatal(err)
	}
	c := certificate(t, parsed, "n1", now)
	if (pki.Bundle{a.Certificate}).Signer(c) == nil {
		t.Error("the parsed CA signs differently from the original")
	}
	if _, err := pki.ParseCA(b.Certificate.Raw, key); !errors.Is(err, pki.ErrMalformed) {
		t.Errorf("ParseCA with another CA's key = %v, want ErrMalformed", err)
	}
	if _, err := pki.ParseCA(a.Certificate.Raw, key[:20]); !errors.Is(err, pki.ErrMalformed) {
		t.Errorf("ParseCA with a truncated key = %v, want ErrMalformed", err)
	}
}

func TestBundleRoundTrip(t *testing.T) {
	a, b := newCA(t, "red"), newCA(t, "red")
	got, err := pki.ParseBundle(pki.Bundle{a.Certificate, b.Certificate}.Raw())
	if err != nil || len(got) != 2 || !got.Has(b.Fingerprint()) || got.Cluster() != "red" {
		t.Errorf("ParseBundle() = %v, %v; want both CAs of cluster red", got, err)
	}
	node := certificate(t, a, "n1", now)
	for name, raw := range map[string][][]byte{
		"empty": nil, "noise": {[]byte("noise")}, "node certificate": {node.Raw},
		"too many": {a.Certificate.Raw, a.Certificate.Raw, a.Certificate.Raw, a.Certificate.Raw, a.Certificate.Raw, a.Certificate.Raw, a.Certificate.Raw, a.Certificate.Raw, a.Certificate.Raw},
	} {
		if _, err := pki.ParseBundle(raw); !errors.Is(err, pki.ErrMalformed) {
			t.Errorf("%s: ParseBundle() = %v, want ErrMalformed", name, err)
		}
	}
	if mixed := (pki.Bundle{a.Certificate, newCA(t, "blue").Certificate}).Cluster(); mixed != "" {
		t.Errorf("Cluster() of a mixed bundle = %q, want none", mixed)
	}
}
