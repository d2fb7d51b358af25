package cluster_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/enroll"
	"tocsin/cluster/nodeauth"
	"tocsin/fsm/model"
)

// authority is an operator's CA.
type authority struct {
	h    *harness
	cert tls.Certificate
}

func (h *harness) newAuthority() *authority {
	return &authority{h, h.sign(&x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)}
}

// sign completes template with a new key, and signs it. If parent is nil, the result is self-signed.
func (h *harness) sign(template *x509.Certificate, parent *tls.Certificate) tls.Certificate {
	h.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	h.noError(err)
	template.Subject.CommonName, template.NotBefore, template.NotAfter = rand.Text(), time.Now().Add(-time.Hour), time.Now().Add(year)
	if parent == nil {
		parent = &tls.Certificate{Leaf: template, PrivateKey: private}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent.Leaf, public, parent.PrivateKey)
	h.noError(err)
	leaf, err := x509.ParseCertificate(der)
	h.noError(err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private, Leaf: leaf}
}

// issue returns a certificate for a machine.
func (a *authority) issue(machine int) tls.Certificate {
	return a.h.sign(&x509.Certificate{IPAddresses: []net.IP{net.ParseIP(ip(machine))}}, &a.cert)
}

// option configures the node on a machine with a certificate from a.
func (a *authority) option(machine int) option { return a.trustedBy(a.issue(machine)) }

// trustedBy configures a node that presents cert, and trusts a.
func (a *authority) trustedBy(cert tls.Certificate) option {
	pool := x509.NewCertPool()
	pool.AddCert(a.cert.Leaf)
	config := func() (*tls.Config, error) {
		return &tls.Config{
			GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &cert, nil },
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil },
			RootCAs:              pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
		}, nil
	}
	return func(o *cluster.Options) {
		o.Security.ExternalCerts = &nodeauth.ExternalCerts{ServerConfig: config, ClientConfig: config}
	}
}

// A certificate admits a node, whatever its address and its secrets are.
func TestOwnCertificatesAdmitANode(t *testing.T) {
	inBubble(t, func(h *harness) {
		ca, reg := h.newAuthority(), newRegistry()
		cert := ca.issue(1)
		a := h.start(1, ca.trustedBy(cert), withSecrets("a"), withPeers(1, 2), func(o *cluster.Options) { o.Registerer = reg })
		b := h.start(2, ca.option(2), withSecrets("b"), withPeers(1, 2))
		h.awaitOneCluster(10*time.Second, a, b)
		h.rotateKey(a) // it still encrypts gossip
		c := h.start(3, ca.option(3), withPeers(1))
		defer stopAll(a, b, c)
		h.awaitOneCluster(10*time.Second, a, b, c)
		h.assertUnproven(a)
		h.waitFor(10*time.Second, "gossip has all nodes", func() bool { return gather(h.T, reg)["alertmanager_cluster_members"] == 3 })

		if s := a.Enrollment.Security(h.Context()); !s.Own || !s.CertificateEnds.Equal(cert.Leaf.NotAfter) {
			h.Errorf("Security() = %+v, want own certificates that end at %v", s, cert.Leaf.NotAfter)
		}
		if got := gather(h.T, reg)["tocsin_certificate_expiry_timestamp_seconds"]; got != float64(cert.Leaf.NotAfter.Unix()) {
			h.Errorf("the expiry metric is %v, want %d", got, cert.Leaf.NotAfter.Unix())
		}
		if _, err := a.Enrollment.CreateJoinToken(h.Context(), operator, time.Hour, 1); !errors.Is(err, enroll.ErrExternalCertificates) {
			h.Errorf("CreateJoinToken() = %v, want ErrExternalCertificates", err)
		}
		if _, err := a.Enrollment.Require(h.Context(), operator, model.RequireToken); !errors.Is(err, enroll.ErrExternalCertificates) {
			h.Errorf("Require() = %v, want ErrExternalCertificates", err)
		} else if e, _ := errors.AsType[*model.Error](err); !strings.Contains(e.Hint, "replace the CA") {
			h.Errorf("the hint of Require() is %q, want the advice to replace the CA", e.Hint)
		}
		if message, err := a.Members.Remove(h.Context(), c.ID(), false); err != nil || !strings.Contains(message, "replace the CA") {
			h.Errorf("Remove() = %q, %v, want the advice to replace the CA", message, err)
		}
	})
}

// Neither a listed address with the secrets, nor the cluster key, replaces a certificate.
func TestOwnCertificatesAreRequired(t *testing.T) {
	inBubble(t, func(h *harness) {
		ca := h.newAuthority()
		a := h.startListing(ca.option(1), withSecrets("a"))
		otherCA := h.start(2, ca.trustedBy(h.newAuthority().issue(2)), withSecrets("a"), withPeers(1))
		h.copyKey(1, 3)
		keyOnly := h.start(3, withSecrets("a"), withPeers(1))
		defer stopAll(a, otherCA, keyOnly)
		time.Sleep(20 * time.Second)
		h.assertExcluded(otherCA, a)
		if cfg, _ := a.Raft.Configuration(); len(cfg.Servers) != 1 || keyOnly.machine.View().Index() > 0 {
			h.Errorf("the members are %+v, and the node without a certificate is at index %d; want it kept out", cfg.Servers, keyOnly.machine.View().Index())
		}
		for _, machine := range []int{2, 3} {
			if len(linesContaining(h.log(1), "Refused incoming cluster connection", ip(machine), "certificate")) != 1 {
				h.Errorf("the member does not log once that it has refused machine %d:\n%s", machine, h.log(1))
			}
		}
	})
}
