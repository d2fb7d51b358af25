package pki

import (
	"crypto/tls"
	"log/slog"
	"net"
	"sync"
	"time"
)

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

// Refusals counts refused peers and logs each kind of refusal at most once a minute per host. It is
// safe for concurrent use.
type Refusals struct {
	Logger *slog.Logger

	mu         sync.Mutex // guards the fields below
	lastLogged map[string]time.Time
	count      uint64
}

// Limits for the log messages of Refusals.
const (
	refusalLogInterval = time.Minute
	maxRefusalKeys     = 1024
)

// Log counts a refusal and logs msg with the address, the reason and its hint, unless msg was
// logged for the same host within the last minute. args are additional slog attributes.
func (r *Refusals) Log(msg string, from net.Addr, reason error, args ...any) {
	host := hostOf(from)
	if !r.allow(msg + host) {
		return
	}
	args = append(args, "address", host, "reason", reason)
	if hint := Hint(reason); hint != "" {
		args = append(args, "next", hint)
	}
	r.Logger.Warn(msg, args...)
}

// Count returns the number of refusals, including those that were not logged.
func (r *Refusals) Count() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.count
}

func (r *Refusals) allow(key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	now := time.Now()
	if at, ok := r.lastLogged[key]; ok && now.Sub(at) < refusalLogInterval {
		return false
	}
	if r.lastLogged == nil {
		r.lastLogged = make(map[string]time.Time)
	}
	if len(r.lastLogged) >= maxRefusalKeys {
		for k, at := range r.lastLogged {
			if now.Sub(at) >= refusalLogInterval {
				delete(r.lastLogged, k)
			}
		}
	}
	if len(r.lastLogged) >= maxRefusalKeys {
		return false
	}
	r.lastLogged[key] = now
	return true
}

func hostOf(a net.Addr) string {
	if a == nil {
		return ""
	}
	host, _, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String()
	}
	return host
}
