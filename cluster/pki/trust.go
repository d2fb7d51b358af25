package pki

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"tocsin/fsm/model"
)

// Trust holds this node's certificate and the CAs that it trusts. It is safe for concurrent use.
type Trust struct {
	opts        Options
	provisional tls.Certificate
	saveMu      sync.Mutex // serializes calls of Options.Save; acquired before mu

	mu        sync.Mutex // guards the fields below
	identity  identity
	presented tls.Certificate
	leaf      *x509.Certificate // leaf of presented; nil while provisional
	bundle    Bundle
	removed   map[model.NodeID]bool
	dirty     bool // identity has unsaved changes
}

// Options configures a Trust. All fields except Saved and External are required.
type Options struct {
	Node model.NodeID
	// Saved is the data last passed to Save, or nil. Save must replace the stored data atomically.
	Saved []byte
	Save  func([]byte) error
	// Now returns the wall clock time.
	Now    func() time.Time
	Logger *slog.Logger
	// External, if set, replaces the cluster's CA with operator-provided certificates.
	External *ExternalCerts
}

var (
	// ErrNotEnrolled means that this node has no certificate yet, so it cannot verify those of
	// other nodes.
	ErrNotEnrolled = errors.New("this node has no cluster certificate yet")
	// ErrNoTLS means that a connection does not use TLS.
	ErrNoTLS = errors.New("the connection has no TLS")
)

// Open returns a Trust loaded from opts.Saved. If that data is unreadable, Open logs an error and
// the node must enroll again.
func Open(opts Options) (*Trust, error) {
	t := &Trust{opts: opts, removed: make(map[model.NodeID]bool)}
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	c, err := NewProvisional(opts.Node, key, opts.Now())
	if err != nil {
		return nil, err
	}
	t.provisional = keyPair(c, key)
	t.presented = t.provisional
	if len(opts.Saved) == 0 {
		return t, nil
	}
	k, err := parseIdentity(opts.Saved)
	if err == nil {
		err = t.use(k)
	}
	if err != nil {
		opts.Logger.Error("Failed to read node certificate; the node must enroll again", "err", err)
	}
	return t, nil
}

func keyPair(c *x509.Certificate, key *ecdsa.PrivateKey) tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{c.Raw}, PrivateKey: key, Leaf: c}
}

// use validates k and makes it the current identity. The caller must hold t.mu, or be the only user
// of t.
func (t *Trust) use(k identity) error {
	bundle, err := ParseBundle(k.Bundle)
	if err != nil {
		return err
	}
	leaf, err := x509.ParseCertificate(k.Certificate)
	if err != nil {
		return fmt.Errorf("read the node's certificate: %w", err)
	}
	key, err := parseKey(k.Key)
	if err != nil {
		return err
	}
	if !key.PublicKey.Equal(leaf.PublicKey) || bundle.Cluster() == "" {
		return fmt.Errorf("%w: certificate, key and CAs do not match", ErrMalformed)
	}
	t.identity, t.bundle, t.leaf, t.presented = k, bundle, leaf, keyPair(leaf, key)
	return nil
}

// save writes unsaved changes. It does not hold t.mu while writing, so that a hung disk cannot
// block handshakes.
func (t *Trust) save() error {
	t.saveMu.Lock()
	defer t.saveMu.Unlock()
	t.mu.Lock()
	k, dirty := t.identity, t.dirty
	t.dirty = false
	t.mu.Unlock()
	if !dirty {
		return nil
	}
	err := t.opts.Save(k.encode())
	if err != nil {
		t.mu.Lock()
		t.dirty = true
		t.mu.Unlock()
	}
	return err
}

// Cluster returns the cluster named in this node's certificate. It returns "" if there is no
// certificate, or if it was issued for an earlier ID of this node.
func (t *Trust) Cluster() model.ClusterID {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leaf == nil {
		return ""
	}
	name, err := NameOf(t.leaf)
	if err != nil || name.Node != t.opts.Node {
		return ""
	}
	return name.Cluster
}

// Bundle returns the CAs that this node trusts. It is empty until the node has a certificate.
func (t *Trust) Bundle() Bundle {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bundle
}

// GossipKeys returns the latest gossip keys passed to Adopt or Follow.
func (t *Trust) GossipKeys() Ring {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.identity.Gossip
}

// Certificate returns this node's certificate, or nil if it has none. With external certificates,
// it returns the server certificate.
func (t *Trust) Certificate() *x509.Certificate {
	if t.opts.External != nil {
		return t.opts.External.certificate()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.leaf
}

// IsExternal reports whether the node uses operator-provided certificates.
func (t *Trust) IsExternal() bool { return t.opts.External != nil }

// Report returns the CAs that this node accepts, and the one that signed its certificate.
func (t *Trust) Report() Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	var r Report
	for _, a := range t.bundle {
		r.Accepts = append(r.Accepts, FingerprintOf(a).String())
	}
	if t.leaf != nil {
		if a := t.bundle.Signer(t.leaf); a != nil {
			r.Uses = FingerprintOf(a).String()
		}
	}
	return r
}

// SetRemoved sets the nodes that were removed from the cluster. It retains ids.
func (t *Trust) SetRemoved(ids map[model.NodeID]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removed = ids
}

func (t *Trust) isRemoved(id model.NodeID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.removed[id]
}
