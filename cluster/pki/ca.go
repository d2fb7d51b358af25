package pki

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net/url"
	"time"

	"tocsin/fsm/model"
)

// CA is a certificate authority that signs the certificates of one cluster's nodes.
type CA struct {
	Certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// Certificate lifetimes. A node renews its certificate after two thirds of NodeLifetime.
const (
	NodeLifetime = 90 * 24 * time.Hour
	caLifetime   = 20 * 365 * 24 * time.Hour
	// backdating is subtracted from NotBefore, so that external tools accept a new certificate even
	// if their clocks are behind.
	backdating = 24 * time.Hour
)

// NewCA generates a CA for a cluster. It fails with ErrBadName if a certificate cannot hold the
// cluster's ID.
func NewCA(cluster model.ClusterID, now time.Time) (*CA, error) {
	name := Name{Cluster: cluster}
	if err := name.check(); err != nil {
		return nil, err
	}
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber:          newSerial(),
		Subject:               pkix.Name{Organization: []string{"Tocsin"}, CommonName: "Tocsin cluster " + string(cluster)},
		URIs:                  []*url.URL{name.uri()},
		NotBefore:             now.Add(-backdating),
		NotAfter:              now.Add(caLifetime),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	cert, err := createCertificate(template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	return &CA{Certificate: cert, key: key}, nil
}

// Cluster returns the CA's cluster.
func (a *CA) Cluster() model.ClusterID {
	name, err := NameOf(a.Certificate)
	if err != nil {
		return ""
	}
	return name.Cluster
}

// Fingerprint returns the fingerprint of the CA's certificate.
func (a *CA) Fingerprint() Fingerprint { return FingerprintOf(a.Certificate) }

// Sign issues a node certificate for r. It fails with ErrBadName if a certificate cannot hold the
// node's ID.
func (a *CA) Sign(r Request, now time.Time) (*x509.Certificate, error) {
	name := Name{Cluster: a.Cluster(), Node: r.Node}
	if err := name.check(); err != nil || r.Node == "" {
		return nil, fmt.Errorf("%w: node %q", ErrBadName, r.Node)
	}
	return createCertificate(&x509.Certificate{
		SerialNumber: newSerial(),
		Subject:      pkix.Name{Organization: []string{"Tocsin"}, CommonName: string(r.Node)},
		URIs:         []*url.URL{name.uri()},
		NotBefore:    now.Add(-backdating),
		NotAfter:     now.Add(NodeLifetime),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, a.Certificate, r.Key, a.key)
}

// IssuedAt returns the time at which a node certificate was signed.
func IssuedAt(c *x509.Certificate) time.Time { return c.NotBefore.Add(backdating) }

// RenewAt returns the time at which a node certificate is due for renewal: two thirds of the way
// from IssuedAt to its expiry.
func RenewAt(c *x509.Certificate) time.Time {
	issued := IssuedAt(c)
	return issued.Add(c.NotAfter.Sub(issued) / 3 * 2)
}

// NewProvisional returns a self-signed certificate that names no cluster. A node that has not
// enrolled yet needs one to use TLS at all.
func NewProvisional(node model.NodeID, key *ecdsa.PrivateKey, now time.Time) (*x509.Certificate, error) {
	template := &x509.Certificate{
		SerialNumber: newSerial(),
		Subject:      pkix.Name{Organization: []string{"Tocsin"}, CommonName: "not a member yet: " + string(node)},
		URIs:         []*url.URL{Name{Node: node}.uri()},
		NotBefore:    now.Add(-backdating),
		NotAfter:     now.Add(caLifetime),
		KeyUsage:     x509.KeyUsageDigitalSignature,
	}
	return createCertificate(template, template, &key.PublicKey, key)
}

func createCertificate(template, parent *x509.Certificate, key *ecdsa.PublicKey, signer *ecdsa.PrivateKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key, signer)
	if err != nil {
		return nil, fmt.Errorf("sign a certificate: %w", err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("parse the new certificate: %w", err)
	}
	return c, nil
}

func newSerial() *big.Int {
	b := make([]byte, 16)
	_, _ = rand.Read(b) // never fails
	b[0] &= 0x7f
	return new(big.Int).SetBytes(b)
}

// MarshalKey returns the CA's private key in PKCS #8 form. It must never be disclosed outside the
// cluster.
func (a *CA) MarshalKey() ([]byte, error) { return MarshalKey(a.key) }

// ParseCA parses a DER certificate and the output of CA.MarshalKey. Errors wrap ErrMalformed.
func ParseCA(certificate, key []byte) (*CA, error) {
	c, err := x509.ParseCertificate(certificate)
	if err != nil {
		return nil, fmt.Errorf("%w CA certificate: %w", ErrMalformed, err)
	}
	k, err := parseKey(key)
	if err != nil {
		return nil, err
	}
	if !k.PublicKey.Equal(c.PublicKey) || !c.IsCA {
		return nil, fmt.Errorf("%w CA: the key does not match the certificate", ErrMalformed)
	}
	return &CA{Certificate: c, key: k}, nil
}
