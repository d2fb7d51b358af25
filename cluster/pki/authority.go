package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/json"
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
	// backdating is subtracted from NotBefore, for external tools whose clocks are behind.
	backdating = 24 * time.Hour
)

// NewCA generates a CA for a cluster. It returns ErrBadName if the ID does not fit a certificate.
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

// Sign issues a node certificate for r. It returns ErrBadName if the node ID does not fit a
// certificate.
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

// NewKey generates an ECDSA P-256 key, the only key type that this package uses.
func NewKey() (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate a private key: %w", err)
	}
	return key, nil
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

// Fingerprint is the SHA-256 of a certificate.
type Fingerprint [sha256.Size]byte

// FingerprintOf returns the fingerprint of c.
func FingerprintOf(c *x509.Certificate) Fingerprint { return sha256.Sum256(c.Raw) }

// IsZero reports whether f is unset.
func (f Fingerprint) IsZero() bool { return f == Fingerprint{} }

// String returns the first 16 hexadecimal digits, which identify a CA in output.
func (f Fingerprint) String() string { return hex.EncodeToString(f[:8]) }

// MarshalKey returns the CA's private key in PKCS #8 form. Only members of the cluster may be able
// to read it.
func (a *CA) MarshalKey() ([]byte, error) { return MarshalKey(a.key) }

// ParseCA parses a DER certificate and the output of CA.MarshalKey. It returns ErrMalformed.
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

// MarshalKey encodes a private key in PKCS #8 form.
func MarshalKey(k *ecdsa.PrivateKey) ([]byte, error) {
	b, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		return nil, fmt.Errorf("encode a private key: %w", err)
	}
	return b, nil
}

// parseKey parses the output of MarshalKey. It returns ErrMalformed, and never includes the input
// in an error.
func parseKey(b []byte) (*ecdsa.PrivateKey, error) {
	k, err := x509.ParsePKCS8PrivateKey(b)
	if err != nil {
		return nil, fmt.Errorf("%w private key", ErrMalformed)
	}
	key, ok := k.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%w private key: not an ECDSA key", ErrMalformed)
	}
	return key, nil
}

// CARing holds a cluster's CAs, as stored in the replicated state. Each item's Public is a
// certificate and its Secret is the private key. A CA without a key is trusted but cannot sign.
type CARing struct {
	Ring // embedded to flatten the JSON
	// RenewBefore makes nodes renew every certificate issued before this time. It is zero if that
	// was never requested.
	RenewBefore time.Time `json:"fresh,omitzero"`
}

// Item returns the CA as a ring item.
func (a *CA) Item(now time.Time) (Item, error) {
	key, err := a.MarshalKey()
	if err != nil {
		return Item{}, err
	}
	return Item{ID: a.Fingerprint().String(), Public: a.Certificate.Raw, Secret: key, Added: now.UnixMilli()}, nil
}

// Open returns all CAs as a trust bundle, and the CA in use as the signer. The signer is nil if its
// key is missing. Open returns ErrMalformed.
func (a CARing) Open() (Bundle, *CA, error) {
	raw := make([][]byte, len(a.Items))
	for i, it := range a.Items {
		raw[i] = it.Public
	}
	bundle, err := ParseBundle(raw)
	if err != nil {
		return nil, nil, err
	}
	it, ok := a.Current()
	if !ok || len(it.Secret) == 0 {
		return bundle, nil, nil
	}
	signer, err := ParseCA(it.Public, it.Secret)
	return bundle, signer, err
}

// Encode returns the stored form of a.
func (a CARing) Encode() []byte { return encode(a) }

// ParseCARing parses the output of CARing.Encode. It returns ErrMalformed.
func ParseCARing(b []byte) (CARing, error) {
	var a CARing
	return a, decode(b, &a, "CA ring")
}

// Encode returns the stored form of r.
func (r Ring) Encode() []byte { return encode(r) }

// ParseRing parses the output of Ring.Encode. It returns ErrMalformed.
func ParseRing(b []byte) (Ring, error) {
	var r Ring
	return r, decode(b, &r, "key ring")
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("BUG: " + err.Error()) // the types contain only bytes, strings and times
	}
	return b
}

func decode(b []byte, to any, kind string) error {
	if err := json.Unmarshal(b, to); err != nil {
		return fmt.Errorf("%w %s", ErrMalformed, kind)
	}
	return nil
}

// Bundle holds the CA certificates that a node trusts. There are several only during a rotation.
type Bundle []*x509.Certificate

// maxBundle limits the CAs in a bundle.
const maxBundle = 8

// ParseBundle parses DER-encoded CA certificates. It returns ErrMalformed.
func ParseBundle(certificates [][]byte) (Bundle, error) {
	if len(certificates) == 0 || len(certificates) > maxBundle {
		return nil, fmt.Errorf("%w bundle of %d CAs", ErrMalformed, len(certificates))
	}
	var out Bundle
	for _, b := range certificates {
		c, err := x509.ParseCertificate(b)
		if err != nil {
			return nil, fmt.Errorf("%w CA certificate: %w", ErrMalformed, err)
		}
		if name, err := NameOf(c); err != nil || name.Node != "" || !c.IsCA {
			return nil, fmt.Errorf("%w bundle: it contains a certificate that is not a Tocsin CA", ErrMalformed)
		}
		out = append(out, c)
	}
	return out, nil
}

// Raw returns the certificates in the form that ParseBundle accepts.
func (b Bundle) Raw() [][]byte {
	out := make([][]byte, len(b))
	for i, c := range b {
		out[i] = c.Raw
	}
	return out
}

// Has reports whether b contains the CA with fingerprint f.
func (b Bundle) Has(f Fingerprint) bool {
	for _, c := range b {
		if FingerprintOf(c) == f {
			return true
		}
	}
	return false
}

// Cluster returns the cluster of the CAs, or "" unless all belong to the same one.
func (b Bundle) Cluster() model.ClusterID {
	var id model.ClusterID
	for i, c := range b {
		name, err := NameOf(c)
		if err != nil || i > 0 && name.Cluster != id {
			return ""
		}
		id = name.Cluster
	}
	return id
}

// Signer returns the CA certificate in b that signed c, or nil.
func (b Bundle) Signer(c *x509.Certificate) *x509.Certificate {
	for _, a := range b {
		if c.CheckSignatureFrom(a) == nil {
			return a
		}
	}
	return nil
}

// VerifyOptions holds the parameters of Bundle.Verify.
type VerifyOptions struct {
	Cluster model.ClusterID
	Now     time.Time
	// Removed, if set, reports whether a node was removed from the cluster.
	Removed func(model.NodeID) bool
}

// Verify checks a peer's certificate and returns the name in it. Proving possession of the key is
// left to TLS. Errors wrap ErrNoCertificate, ErrProvisional, ErrForeign, ErrOtherCluster,
// ErrUnknownCA, ErrExpired or ErrRemoved. With ErrRemoved, the name is returned too.
//
// NotBefore is not checked. The cluster's own CA signed the certificate, so the check would only
// lock out nodes whose clocks are behind.
func (b Bundle) Verify(chain []*x509.Certificate, v VerifyOptions) (Name, error) {
	if len(chain) == 0 {
		return Name{}, ErrNoCertificate
	}
	c := chain[0]
	name, err := NameOf(c)
	switch {
	case err != nil:
		return Name{}, err
	case name.Node == "" || c.IsCA:
		return Name{}, fmt.Errorf("%w: it is a CA certificate", ErrForeign)
	case name.Cluster != v.Cluster:
		return Name{}, fmt.Errorf("%w: node %s belongs to cluster %s, this is cluster %s",
			ErrOtherCluster, name.Node, name.Cluster, v.Cluster)
	}
	signer := b.Signer(c)
	switch {
	case signer == nil:
		return Name{}, fmt.Errorf("%w of node %s", ErrUnknownCA, name.Node)
	case v.Now.After(c.NotAfter):
		return Name{}, fmt.Errorf("%w: node %s was valid until %s; the local time is %s",
			ErrExpired, name.Node, formatTime(c.NotAfter), formatTime(v.Now))
	case v.Now.After(signer.NotAfter):
		return Name{}, fmt.Errorf("%w: the CA of node %s was valid until %s; the local time is %s",
			ErrExpired, name.Node, formatTime(signer.NotAfter), formatTime(v.Now))
	case v.Removed != nil && v.Removed(name.Node):
		return name, fmt.Errorf("%w: %s", ErrRemoved, name.Node)
	}
	return name, nil
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
