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
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"time"

	"tocsin/fsm/model"
)

// Authority signs the certificates of a cluster's nodes.
type Authority struct {
	Certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// How long certificates are good. A node renews its own after two thirds.
const (
	NodeLife      = 90 * 24 * time.Hour
	AuthorityLife = 20 * 365 * 24 * time.Hour
	// backdated is how much earlier than now a certificate begins: programs that
	// look at it from outside may have clocks that are behind.
	backdated = 24 * time.Hour
)

// NewAuthority makes an authority for a cluster. Error: ErrBadName.
func NewAuthority(cluster model.ClusterID, now time.Time) (*Authority, error) {
	name := Name{Cluster: cluster}
	if err := name.check(); err != nil {
		return nil, err
	}
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber:          serial(),
		Subject:               pkix.Name{Organization: []string{"Tocsin"}, CommonName: "Tocsin cluster " + string(cluster)},
		URIs:                  []*url.URL{name.uri()},
		NotBefore:             now.Add(-backdated),
		NotAfter:              now.Add(AuthorityLife),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	cert, err := create(template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	return &Authority{Certificate: cert, key: key}, nil
}

// Cluster is the one that the authority is for.
func (a *Authority) Cluster() model.ClusterID {
	name, err := NameOf(a.Certificate)
	if err != nil {
		return ""
	}
	return name.Cluster
}

// Fingerprint is the authority's, as people and tokens name it.
func (a *Authority) Fingerprint() Fingerprint { return FingerprintOf(a.Certificate) }

// Sign makes the certificate of a node from what it asked for. Errors:
// ErrBadRequest, ErrBadName.
func (a *Authority) Sign(r Request, now time.Time) (*x509.Certificate, error) {
	name := Name{Cluster: a.Cluster(), Node: r.Node}
	if err := name.check(); err != nil || r.Node == "" {
		return nil, fmt.Errorf("%w: node %q", ErrBadName, r.Node)
	}
	return create(&x509.Certificate{
		SerialNumber: serial(),
		Subject:      pkix.Name{Organization: []string{"Tocsin"}, CommonName: string(r.Node)},
		URIs:         []*url.URL{name.uri()},
		NotBefore:    now.Add(-backdated),
		NotAfter:     now.Add(NodeLife),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, a.Certificate, r.Key, a.key)
}

// Issued is when a node's certificate was signed.
func Issued(c *x509.Certificate) time.Time { return c.NotBefore.Add(backdated) }

// Due is when a node's certificate needs renewal: after two thirds of its life, counted from
// when it was signed.
func Due(c *x509.Certificate) time.Time {
	issued := Issued(c)
	return issued.Add(c.NotAfter.Sub(issued) / 3 * 2)
}

// Provisional is a certificate that says nothing: a node that has no other yet
// needs one to speak TLS at all.
func Provisional(node model.NodeID, key *ecdsa.PrivateKey, now time.Time) (*x509.Certificate, error) {
	template := &x509.Certificate{
		SerialNumber: serial(),
		Subject:      pkix.Name{Organization: []string{"Tocsin"}, CommonName: "not a member yet: " + string(node)},
		URIs:         []*url.URL{Name{Node: node}.uri()},
		NotBefore:    now.Add(-backdated),
		NotAfter:     now.Add(AuthorityLife),
		KeyUsage:     x509.KeyUsageDigitalSignature,
	}
	return create(template, template, &key.PublicKey, key)
}

// NewKey makes a private key of the kind that all certificates here have.
func NewKey() (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make a private key: %w", err)
	}
	return key, nil
}

func create(template, parent *x509.Certificate, key *ecdsa.PublicKey, signer *ecdsa.PrivateKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key, signer)
	if err != nil {
		return nil, fmt.Errorf("sign a certificate: %w", err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("read the certificate that was just signed: %w", err)
	}
	return c, nil
}

func serial() *big.Int {
	b := make([]byte, 16)
	_, _ = rand.Read(b) // never fails
	b[0] &= 0x7f
	return new(big.Int).SetBytes(b)
}

// Fingerprint is the SHA-256 of a certificate.
type Fingerprint [sha256.Size]byte

// FingerprintOf is that of c.
func FingerprintOf(c *x509.Certificate) Fingerprint { return sha256.Sum256(c.Raw) }

// IsZero reports whether there is none.
func (f Fingerprint) IsZero() bool { return f == Fingerprint{} }

// String is the first 16 digits and tells authorities apart for people.
func (f Fingerprint) String() string { return hex.EncodeToString(f[:8]) }

// MarshalKey is the authority's private key, to be kept where nobody but the
// members of the cluster can read it.
func (a *Authority) MarshalKey() ([]byte, error) { return MarshalKey(a.key) }

// ParseAuthority is the authority of a certificate and what MarshalKey gave.
// Error: ErrMalformed.
func ParseAuthority(certificate, key []byte) (*Authority, error) {
	c, err := x509.ParseCertificate(certificate)
	if err != nil {
		return nil, fmt.Errorf("%w certificate of an authority: %w", ErrMalformed, err)
	}
	k, err := ParseKey(key)
	if err != nil {
		return nil, err
	}
	if !k.PublicKey.Equal(c.PublicKey) || !c.IsCA {
		return nil, fmt.Errorf("%w authority: the key is not the certificate's", ErrMalformed)
	}
	return &Authority{Certificate: c, key: k}, nil
}

// MarshalKey is a private key in PKCS #8 form.
func MarshalKey(k *ecdsa.PrivateKey) ([]byte, error) {
	b, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		return nil, fmt.Errorf("encode a private key: %w", err)
	}
	return b, nil
}

// ParseKey reads what MarshalKey wrote. Error: ErrMalformed. It never says what
// it read.
func ParseKey(b []byte) (*ecdsa.PrivateKey, error) {
	k, err := x509.ParsePKCS8PrivateKey(b)
	if err != nil {
		return nil, fmt.Errorf("%w private key", ErrMalformed)
	}
	key, ok := k.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%w private key: %w", ErrMalformed, errors.New("it is not of the kind that is used here"))
	}
	return key, nil
}

// Authorities are those of a cluster, as its state keeps them: a Ring whose
// public parts are certificates and whose secrets are their keys. One without a
// secret is trusted and signs nothing.
type Authorities struct {
	Ring
	// Fresh is when nodes were last asked to renew all certificates that are
	// older; zero if never.
	Fresh time.Time `json:"fresh,omitzero"`
}

// Item is the authority in a ring.
func (a *Authority) Item(now time.Time) (Item, error) {
	key, err := a.MarshalKey()
	if err != nil {
		return Item{}, err
	}
	return Item{ID: a.Fingerprint().String(), Public: a.Certificate.Raw, Secret: key, Added: now.UnixMilli()}, nil
}

// Open is what the authorities are good for: all are trusted, and the one in use
// signs; nil if its key is not there. Error: ErrMalformed.
func (a Authorities) Open() (Bundle, *Authority, error) {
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
	signer, err := ParseAuthority(it.Public, it.Secret)
	return bundle, signer, err
}

// Encode is the form that is kept.
func (a Authorities) Encode() []byte { return encode(a) }

// ParseAuthorities reads what Encode wrote. Error: ErrMalformed.
func ParseAuthorities(b []byte) (Authorities, error) {
	var a Authorities
	return a, decode(b, &a, "authorities")
}

// Encode is the form that is kept.
func (r Ring) Encode() []byte { return encode(r) }

// ParseRing reads what Encode wrote. Error: ErrMalformed.
func ParseRing(b []byte) (Ring, error) {
	var r Ring
	return r, decode(b, &r, "ring of keys")
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("BUG: " + err.Error()) // bytes, strings and times only
	}
	return b
}

func decode(b []byte, to any, what string) error {
	if err := json.Unmarshal(b, to); err != nil {
		return fmt.Errorf("%w %s", ErrMalformed, what)
	}
	return nil
}

// Bundle are the authorities that a node trusts: one, or several while one
// takes the place of another.
type Bundle []*x509.Certificate

// maxBundle bounds the authorities of a bundle.
const maxBundle = 8

// ParseBundle reads certificates. Error: ErrMalformed.
func ParseBundle(certificates [][]byte) (Bundle, error) {
	if len(certificates) == 0 || len(certificates) > maxBundle {
		return nil, fmt.Errorf("%w bundle of %d authorities", ErrMalformed, len(certificates))
	}
	var out Bundle
	for _, b := range certificates {
		c, err := x509.ParseCertificate(b)
		if err != nil {
			return nil, fmt.Errorf("%w certificate of an authority: %w", ErrMalformed, err)
		}
		if name, err := NameOf(c); err != nil || name.Node != "" || !c.IsCA {
			return nil, fmt.Errorf("%w bundle: it has a certificate that is not an authority's", ErrMalformed)
		}
		out = append(out, c)
	}
	return out, nil
}

// Raw are the certificates, for ParseBundle.
func (b Bundle) Raw() [][]byte {
	out := make([][]byte, len(b))
	for i, c := range b {
		out[i] = c.Raw
	}
	return out
}

// Has reports whether the authority is among them.
func (b Bundle) Has(f Fingerprint) bool {
	for _, c := range b {
		if FingerprintOf(c) == f {
			return true
		}
	}
	return false
}

// Cluster is the cluster of the authorities; "" if they are not of one.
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

// Signer is the authority that has signed c, nil if none of them has.
func (b Bundle) Signer(c *x509.Certificate) *x509.Certificate {
	for _, a := range b {
		if c.CheckSignatureFrom(a) == nil {
			return a
		}
	}
	return nil
}

// Vetting is what a node's certificate is held against.
type Vetting struct {
	Cluster model.ClusterID
	Now     time.Time
	// Removed reports whether a node was removed from the cluster. May be nil.
	Removed func(model.NodeID) bool
}

// Vet says whose certificate it is that the other side showed, or why it is
// refused: ErrNoCertificate, ErrForeign, ErrOtherCluster, ErrUnknownAuthority,
// ErrExpired, or ErrRemoved, with the name. That the other side has the certificate's key is for
// TLS to prove.
//
// The start of a certificate's validity is not checked: that would only keep out a node whose
// clock is behind, and an authority of the cluster has signed it anyway.
func (b Bundle) Vet(shown []*x509.Certificate, v Vetting) (Name, error) {
	if len(shown) == 0 {
		return Name{}, ErrNoCertificate
	}
	c := shown[0]
	name, err := NameOf(c)
	switch {
	case err != nil:
		return Name{}, err
	case name.Node == "" || c.IsCA:
		return Name{}, fmt.Errorf("%w: it is an authority's", ErrForeign)
	case name.Cluster != v.Cluster:
		return Name{}, fmt.Errorf("%w: node %s belongs to cluster %s, this is cluster %s",
			ErrOtherCluster, name.Node, name.Cluster, v.Cluster)
	}
	signer := b.Signer(c)
	switch {
	case signer == nil:
		return Name{}, fmt.Errorf("%w of node %s", ErrUnknownAuthority, name.Node)
	case v.Now.After(c.NotAfter):
		return Name{}, fmt.Errorf("%w: that of node %s ended on %s; the clock here says %s",
			ErrExpired, name.Node, stamp(c.NotAfter), stamp(v.Now))
	case v.Now.After(signer.NotAfter):
		return Name{}, fmt.Errorf("%w: that of the authority of node %s ended on %s; the clock here says %s",
			ErrExpired, name.Node, stamp(signer.NotAfter), stamp(v.Now))
	case v.Removed != nil && v.Removed(name.Node):
		return name, fmt.Errorf("%w: %s", ErrRemoved, name.Node)
	}
	return name, nil
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
