package pki

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"slices"
)

func (k identity) equal(o identity) bool {
	return slices.Equal(k.Certificate, o.Certificate) && slices.EqualFunc(k.Bundle, o.Bundle, slices.Equal) &&
		k.Gossip.Using == o.Gossip.Using && slices.Equal(k.Gossip.IDs(), o.Gossip.IDs())
}

// identity holds a node's key, certificate and trusted CAs. It is secret, and is saved only in the
// node's data directory.
type identity struct {
	// Key is in PKCS #8 form. Certificate and Bundle are DER-encoded.
	Key         []byte   `json:"key"`
	Certificate []byte   `json:"certificate"`
	Bundle      [][]byte `json:"bundle"`
	// Gossip holds the gossip keys, so that a node that has lost its state can find its peers.
	Gossip Ring `json:"gossip"`
	// Rev is the log index of the last change to the CAs that this node has seen.
	Rev uint64 `json:"rev"`
}

// maxIdentityBytes limits the size of the saved data that parseIdentity accepts.
const maxIdentityBytes = 64 << 10

func parseIdentity(b []byte) (identity, error) {
	var k identity
	if len(b) > maxIdentityBytes || json.Unmarshal(b, &k) != nil {
		return identity{}, fmt.Errorf("%w node certificate file", ErrMalformed)
	}
	return k, nil
}

func (k identity) encode() []byte {
	b, err := json.Marshal(k)
	if err != nil {
		panic("BUG: " + err.Error()) // identity contains only bytes, strings and numbers
	}
	return append(b, '\n')
}

// SavedName returns the name in the node certificate, given the data that was passed to
// Options.Save. Errors are ErrMalformed, ErrUnknownCA or those of NameOf.
func SavedName(b []byte) (Name, error) {
	k, err := parseIdentity(b)
	if err != nil {
		return Name{}, err
	}
	bundle, err := ParseBundle(k.Bundle)
	if err != nil {
		return Name{}, err
	}
	leaf, err := x509.ParseCertificate(k.Certificate)
	if err != nil {
		return Name{}, fmt.Errorf("%w certificate: %w", ErrMalformed, err)
	}
	if bundle.Signer(leaf) == nil {
		return Name{}, ErrUnknownCA
	}
	return NameOf(leaf)
}
