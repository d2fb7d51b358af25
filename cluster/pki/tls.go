package pki

import (
	"crypto/tls"
	"log/slog"
	"net"
	"sync"
	"time"
)

// Server is the configuration for the handshakes of others with this node, for
// now: ask for it each time.
func (t *Trust) Server() (*tls.Config, error) {
	if t.opts.Own != nil {
		return t.opts.Own.server()
	}
	cfg := t.config()
	// Whatever certificate is shown is looked at by Vet, after the handshake.
	cfg.ClientAuth = tls.RequestClientCert
	return cfg, nil
}

// Client is the configuration for this node's handshakes with others. It believes
// everything: Vet must be called after each handshake.
func (t *Trust) Client() (*tls.Config, error) {
	if t.opts.Own != nil {
		return t.opts.Own.client()
	}
	cfg := t.config()
	cfg.InsecureSkipVerify = true // Vet does it, with reasons in words
	cfg.ServerName = "tocsin"
	return cfg, nil
}

func (t *Trust) config() *tls.Config {
	t.mu.Lock()
	shown := t.shown
	t.mu.Unlock()
	return &tls.Config{
		Certificates: []tls.Certificate{shown},
		MinVersion:   tls.VersionTLS13,
		// Every connection shows its certificates.
		SessionTicketsDisabled: true,
	}
}

// Vet says whose the other side of a connection is, or why it is not welcome.
// The name is empty with the operator's own certificates, which name no nodes.
// Errors: ErrNotEnrolled, and those of pki.Bundle.Vet.
func (t *Trust) Vet(s tls.ConnectionState) (Name, error) {
	if t.opts.Own != nil {
		return Name{}, t.opts.Own.vet(s)
	}
	t.mu.Lock()
	bundle := t.bundle
	t.mu.Unlock()
	if len(bundle) == 0 {
		return Name{}, ErrNotEnrolled
	}
	return bundle.Vet(s.PeerCertificates, Vetting{
		Cluster: bundle.Cluster(), Now: t.opts.Now(), Removed: t.isRemoved,
	})
}

// Binding names a connection, so that what is proven on it is proven nowhere
// else.
func Binding(s tls.ConnectionState) ([]byte, error) {
	return s.ExportKeyingMaterial("EXPORTER-tocsin-enrol-1", nil, 32)
}

// Refusals says who was refused and why, once a peer and minute.
type Refusals struct {
	Logger *slog.Logger

	mu    sync.Mutex // guards the rest
	said  map[string]time.Time
	count uint64
}

// The bounds of these log lines.
const (
	sayAgain = time.Minute
	maxPeers = 1024
)

// Say says what happened to the peer at an address, with the reason and what to
// do about it, unless something was said of that peer within a minute. args are
// a log's.
func (r *Refusals) Say(what string, from net.Addr, reason error, args ...any) {
	host := hostOf(from)
	if !r.isTime(what + host) {
		return
	}
	args = append(args, "address", host, "reason", reason)
	if next := Next(reason); next != "" {
		args = append(args, "next", next)
	}
	r.Logger.Warn(what, args...)
}

// Count is how many refusals there were, said or not.
func (r *Refusals) Count() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.count
}

func (r *Refusals) isTime(key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	now := time.Now()
	if at, ok := r.said[key]; ok && now.Sub(at) < sayAgain {
		return false
	}
	if r.said == nil {
		r.said = make(map[string]time.Time)
	}
	if len(r.said) >= maxPeers {
		for k, at := range r.said {
			if now.Sub(at) >= sayAgain {
				delete(r.said, k)
			}
		}
	}
	if len(r.said) >= maxPeers {
		return false
	}
	r.said[key] = now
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
