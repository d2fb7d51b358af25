package pki

import "crypto/tls"

// ServerConfig returns the current TLS configuration for incoming connections. Call it for each
// handshake.
func (t *Trust) ServerConfig() (*tls.Config, error) {
	if t.opts.External != nil {
		return t.opts.External.server()
	}
	cfg := t.config()
	// Verify checks the certificate after the handshake.
	cfg.ClientAuth = tls.RequestClientCert
	return cfg, nil
}

// ClientConfig returns the current TLS configuration for outgoing connections. It accepts any
// certificate, so the caller must call Verify after each handshake.
func (t *Trust) ClientConfig() (*tls.Config, error) {
	if t.opts.External != nil {
		return t.opts.External.client()
	}
	cfg := t.config()
	cfg.InsecureSkipVerify = true // Verify checks the certificate, and can explain a refusal
	cfg.ServerName = "tocsin"
	return cfg, nil
}

func (t *Trust) config() *tls.Config {
	t.mu.Lock()
	presented := t.presented
	t.mu.Unlock()
	return &tls.Config{
		Certificates: []tls.Certificate{presented},
		MinVersion:   tls.VersionTLS13,
		// Disable resumption, so that every connection presents its certificate.
		SessionTicketsDisabled: true,
	}
}

// Verify checks the peer of a connection and returns its name. The name is empty with external
// certificates. It returns ErrNotEnrolled or an error from Bundle.Verify.
func (t *Trust) Verify(s tls.ConnectionState) (Name, error) {
	if t.opts.External != nil {
		return Name{}, t.opts.External.verify(s)
	}
	t.mu.Lock()
	bundle := t.bundle
	t.mu.Unlock()
	if len(bundle) == 0 {
		return Name{}, ErrNotEnrolled
	}
	return bundle.Verify(s.PeerCertificates, VerifyOptions{
		Cluster: bundle.Cluster(), Now: t.opts.Now(), Removed: t.isRemoved,
	})
}

// Binding returns the TLS channel binding of a connection. A proof that includes it is invalid on
// any other connection.
func Binding(s tls.ConnectionState) ([]byte, error) {
	return s.ExportKeyingMaterial("EXPORTER-tocsin-enrol-1", nil, 32)
}
