package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/url"
	"strings"

	"tocsin/fsm/model"
)

// Request is a node's request for a certificate.
type Request struct {
	Node model.NodeID
	Key  *ecdsa.PublicKey
}

// NewRequest returns a DER-encoded certificate request, which proves possession of key.
func NewRequest(node model.NodeID, key *ecdsa.PrivateKey) ([]byte, error) {
	b, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject: pkix.Name{CommonName: string(node)},
	}, key)
	if err != nil {
		return nil, fmt.Errorf("create a certificate request: %w", err)
	}
	return b, nil
}

// ParseRequest parses and verifies a certificate request. It returns ErrBadRequest.
func ParseRequest(b []byte) (Request, error) {
	r, err := x509.ParseCertificateRequest(b)
	if err != nil {
		return Request{}, fmt.Errorf("%w: %w", ErrBadRequest, err)
	}
	if err := r.CheckSignature(); err != nil {
		return Request{}, fmt.Errorf("%w: %w", ErrBadRequest, err)
	}
	key, ok := r.PublicKey.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P256() {
		return Request{}, fmt.Errorf("%w: the key is not on the curve P-256", ErrBadRequest)
	}
	out := Request{Node: model.NodeID(r.Subject.CommonName), Key: key}
	if out.Node == "" || !isValidID(string(out.Node)) {
		return Request{}, fmt.Errorf("%w: %w", ErrBadRequest, ErrBadName)
	}
	return out, nil
}

// Name identifies the subject of a certificate.
type Name struct {
	Cluster model.ClusterID
	// Node is empty in a CA certificate.
	Node model.NodeID
}

const scheme = "tocsin"

// maxName limits the length of a cluster or node ID in a certificate.
const maxName = 128

// String returns the name as a URI.
func (n Name) String() string { return n.uri().String() }

func (n Name) uri() *url.URL {
	u := &url.URL{Scheme: scheme, Host: string(n.Cluster)}
	if n.Node != "" {
		u.Path = "/" + string(n.Node)
	}
	return u
}

// check returns ErrBadName if n would not survive a round trip through a URI.
func (n Name) check() error {
	if n.Cluster == "" || !isValidID(string(n.Cluster)) || !isValidID(string(n.Node)) {
		return fmt.Errorf("%w: cluster %q, node %q", ErrBadName, n.Cluster, n.Node)
	}
	return nil
}

func isValidID(s string) bool {
	if len(s) > maxName {
		return false
	}
	for _, r := range s {
		if !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.", r) {
			return false
		}
	}
	return true
}

// NameOf returns the subject of c. It returns ErrProvisional for a provisional certificate, and
// ErrForeign if c is not a Tocsin certificate.
func NameOf(c *x509.Certificate) (Name, error) {
	if len(c.URIs) != 1 || c.URIs[0].Scheme != scheme {
		return Name{}, fmt.Errorf("%w: it names no Tocsin cluster", ErrForeign)
	}
	u := c.URIs[0]
	if u.Host == "" {
		return Name{}, ErrProvisional
	}
	n := Name{Cluster: model.ClusterID(u.Host), Node: model.NodeID(strings.TrimPrefix(u.Path, "/"))}
	if u.User != nil || u.RawQuery != "" || u.Fragment != "" || n.check() != nil {
		return Name{}, fmt.Errorf("%w: it names no Tocsin cluster", ErrForeign)
	}
	return n, nil
}

// TokenKey is a key for proofs, derived from a token, a password or a shared secret.
type TokenKey [sha256.Size]byte

// String hides the key.
func (TokenKey) String() string { return "(secret)" }

// GoString hides the key.
func (TokenKey) GoString() string { return "(secret)" }

// Side identifies the author of a proof.
type Side string

// The two sides of a connection. The values are part of the wire format.
const (
	SideClient Side = "asking"
	SideServer Side = "answering"
)

// Proof returns a MAC that proves knowledge of k without revealing it. It is valid only for one
// side, for the connection identified by binding (see Binding), and for the given transcript, so it
// cannot be replayed or relayed.
func (k TokenKey) Proof(side Side, binding, transcript []byte) []byte {
	return k.proof(side, binding, sha256.Sum256(transcript))
}

func (k TokenKey) proof(side Side, binding []byte, digest [sha256.Size]byte) []byte {
	h := hmac.New(sha256.New, k[:])
	h.Write([]byte("tocsin proof 1\x00" + string(side) + "\x00"))
	bindingSum := sha256.Sum256(binding)
	h.Write(bindingSum[:])
	h.Write(digest[:])
	return h.Sum(nil)
}

// Verify reports whether proof is valid for the given side. It compares in constant time.
func (k TokenKey) Verify(proof []byte, side Side, binding, transcript []byte) bool {
	return equal(proof, k.Proof(side, binding, transcript)) == 1
}

func equal(a, b []byte) int { return subtle.ConstantTimeCompare(a, b) }
