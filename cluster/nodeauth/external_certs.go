package nodeauth

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
)

// ExternalCerts supplies operator-provided certificates. Both functions are called for every
// handshake, so the files can be replaced at any time.
type ExternalCerts struct {
	// ServerConfig must require and verify client certificates, and must set GetCertificate.
	ServerConfig func() (*tls.Config, error)
	// ClientConfig must verify the server's certificate.
	ClientConfig func() (*tls.Config, error)
}

func (o *ExternalCerts) server() (*tls.Config, error) {
	cfg, err := o.ServerConfig()
	if err != nil {
		return nil, fmt.Errorf("load the server section of --cluster.tls-config: %w", err)
	}
	return cfg, nil
}

func (o *ExternalCerts) client() (*tls.Config, error) {
	cfg, err := o.ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("load the client section of --cluster.tls-config: %w", err)
	}
	return cfg, nil
}

// certificate returns the server certificate, or nil if it cannot be loaded.
func (o *ExternalCerts) certificate() *x509.Certificate {
	cfg, err := o.ServerConfig()
	if err != nil || cfg.GetCertificate == nil {
		return nil
	}
	pair, err := cfg.GetCertificate(&tls.ClientHelloInfo{})
	if err != nil || pair.Leaf == nil {
		return nil
	}
	return pair.Leaf
}
