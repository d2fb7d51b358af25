package pki

import (
	"crypto/x509"
	"fmt"
	"time"

	"tocsin/fsm/model"
)

// Bundle holds the CA certificates that a node trusts. There are several only during a rotation.
type Bundle []*x509.Certificate

// maxBundle limits the CAs in a bundle.
const maxBundle = 8

// ParseBundle parses DER-encoded CA certificates. Errors wrap ErrMalformed.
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

// Cluster returns the cluster that the CAs belong to, or "" if they do not all name the same one.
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

// Verify checks a peer's certificate and returns the name in it. The TLS handshake, not Verify,
// checks that the peer has the private key. Errors wrap ErrNoCertificate, ErrProvisional,
// ErrForeign, ErrOtherCluster, ErrUnknownCA, ErrExpired or ErrRemoved. With ErrRemoved, the name is
// returned too.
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
