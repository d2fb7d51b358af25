package nodeauth

import (
	"crypto/ed25519"
	"crypto/tls"
	"fmt"
	"slices"

	"tocsin/fsm/model"
)

// ServerConfig returns the current TLS configuration for an incoming connection. Call it for each
// handshake. If enrolling is set, the certificate has this process's own key instead of the cluster
// key, so that the peer can tell this node from the other members.
func (t *Trust) ServerConfig(enrolling bool) (*tls.Config, error) {
	if t.opts.External != nil {
		return t.opts.External.server()
	}
	cfg := t.config(enrolling)
	cfg.ClientAuth = tls.RequestClientCert // Verify checks the certificate, and can explain a refusal
	return cfg, nil
}

// ClientConfig is like ServerConfig, for an outgoing connection. The configuration accepts any
// certificate, so the caller must call Verify after the handshake.
func (t *Trust) ClientConfig(enrolling bool) (*tls.Config, error) {
	if t.opts.External != nil {
		return t.opts.External.client()
	}
	cfg := t.config(enrolling)
	cfg.InsecureSkipVerify, cfg.ServerName = true, "tocsin"
	return cfg, nil
}

func (t *Trust) config(enrolling bool) *tls.Config {
	s := t.current.Load()
	if enrolling {
		s = t.own
	}
	return &tls.Config{
		Certificates: []tls.Certificate{s.certificate},
		MinVersion:   tls.VersionTLS13,
		// Disable resumption, so that every connection presents its certificate.
		SessionTicketsDisabled: true,
	}
}

// Verify checks that the peer of a connection has the cluster key. The TLS handshake has already
// checked that the peer has the private key of its certificate, and has verified an operator's
// certificate completely. Errors wrap ErrNoCertificate, ErrForeign, ErrProvisional, ErrNotEnrolled,
// ErrOtherCluster or ErrUnknownKey.
func (t *Trust) Verify(state tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return ErrNoCertificate
	}
	s, c := t.current.Load(), state.PeerCertificates[0]
	switch cluster := model.ClusterID(c.Subject.CommonName); {
	case t.opts.External != nil:
		return nil
	case s == t.own:
		return ErrNotEnrolled
	case slices.ContainsFunc(s.accepted, func(k ed25519.PublicKey) bool { return k.Equal(c.PublicKey) }):
		return nil
	case !slices.Contains(c.Subject.Organization, organization):
		return ErrForeign
	case cluster == "":
		return ErrProvisional
	case cluster != s.Cluster:
		return fmt.Errorf("%w: %.64q, and this is cluster %s", ErrOtherCluster, cluster, s.Cluster)
	default:
		return ErrUnknownKey
	}
}

// Binding returns the TLS channel binding of a connection. A proof that includes it is invalid on
// any other connection.
func Binding(s tls.ConnectionState) ([]byte, error) {
	return s.ExportKeyingMaterial("EXPORTER-tocsin-enrol-1", nil, 32)
}
