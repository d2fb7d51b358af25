package nodeauth

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/fsm/model"
)

// Credentials are what a node needs to connect to the members of a cluster. They are secret.
type Credentials struct {
	Cluster model.ClusterID `json:"cluster"`
	Ring    Ring            `json:"ring"`
	// Rev is the log index at which Ring was stored, or 0 if it has not been stored yet.
	Rev uint64 `json:"ring_rev,omitempty"`
}

// Encode returns the stored form of c.
func (c Credentials) Encode() []byte { return append(encode(c), '\n') }

// Options configures a Trust. All fields are optional.
type Options struct {
	// Save receives the encoded Credentials after each change, and must replace the stored data
	// atomically.
	Save func([]byte) error
	// External holds the operator's own certificates, which TLS then uses instead of the cluster key.
	External *ExternalCerts
}

// Trust holds this node's credentials, and verifies its peers. It is safe for concurrent use.
type Trust struct {
	opts Options
	// own is a key that only this process has. It identifies the node while it enrolls.
	own     *keySet
	current atomic.Pointer[keySet] // own until the node has credentials

	mu    sync.Mutex // serializes changes, and guards dirty
	dirty bool       // current has not been saved
}

// keySet holds Credentials and the keys derived from them. It is immutable.
type keySet struct {
	Credentials
	certificate tls.Certificate
	accepted    []ed25519.PublicKey
	gossip      [][]byte // the key in use comes first
}

func newKeySet(c Credentials) (*keySet, error) {
	inUse, err := c.Ring.current()
	if err != nil {
		return nil, err
	}
	s := &keySet{Credentials: c, gossip: [][]byte{inUse.gossipKey()}}
	for _, k := range c.Ring.Keys {
		s.accepted = append(s.accepted, k.tlsKey().Public().(ed25519.PublicKey))
		if k.ID != inUse.ID {
			s.gossip = append(s.gossip, k.gossipKey())
		}
	}
	s.certificate, err = inUse.certificate(c.Cluster)
	return s, err
}

// NewTrust returns a Trust without credentials.
func NewTrust(opts Options) (*Trust, error) {
	own, err := newKeySet(Credentials{Ring: NewRing()})
	if err != nil {
		return nil, err
	}
	t := &Trust{opts: opts, own: own}
	t.current.Store(own)
	return t, nil
}

// Load starts to use the credentials that were last passed to Options.Save. Errors wrap
// ErrMalformed.
func (t *Trust) Load(saved []byte) error {
	var c Credentials
	if err := decode(saved, &c, "credentials"); err != nil {
		return err
	}
	return t.use(c)
}

func (t *Trust) use(c Credentials) error {
	s, err := newKeySet(c)
	if err == nil {
		t.current.Store(s)
	}
	return err
}

// Adopt starts to use c, and saves it. It ignores c if the node has a later revision of the same
// cluster's ring, because a joining node replays old states whose keys may have been replaced. Errors
// are ErrMalformed or those of Options.Save. After the latter, c is in use, and the next call saves it.
func (t *Trust) Adopt(c Credentials) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.current.Load()
	if c.Cluster != old.Cluster || c.Rev >= old.Rev && !bytes.Equal(c.Encode(), old.Encode()) {
		if err := t.use(c); err != nil {
			return err
		}
		t.dirty = true
	}
	if !t.dirty || t.opts.Save == nil {
		return nil
	}
	err := t.opts.Save(t.current.Load().Encode())
	t.dirty = err != nil
	return err
}

// Forget discards the credentials in memory.
func (t *Trust) Forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.current.Store(t.own)
	t.dirty = false
}

// Credentials returns the credentials in use. The result is zero if the node has none.
func (t *Trust) Credentials() Credentials {
	if s := t.current.Load(); s != t.own {
		return s.Credentials
	}
	return Credentials{}
}

// Cluster returns the cluster whose key this node has, or "".
func (t *Trust) Cluster() model.ClusterID { return t.current.Load().Cluster }

// GossipKeys returns the keys for gossip, with the key in use first. A node without credentials has
// a key that no other node shares.
func (t *Trust) GossipKeys() (keys [][]byte, shared bool) {
	s := t.current.Load()
	return s.gossip, s != t.own
}

// IsExternal reports whether the node uses the operator's own certificates.
func (t *Trust) IsExternal() bool { return t.opts.External != nil }

// CertificateExpiry returns when the operator's own server certificate expires. It returns the zero
// time if there is no such certificate, or if it cannot be loaded.
func (t *Trust) CertificateExpiry() time.Time {
	if t.opts.External == nil {
		return time.Time{}
	}
	if c := t.opts.External.certificate(); c != nil {
		return c.NotAfter
	}
	return time.Time{}
}
