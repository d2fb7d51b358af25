package nodeauth

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"time"

	"tocsin/fsm/model"
)

// Key is a cluster key. Whoever has it can act as a member.
type Key struct {
	// ID identifies the key in reports and logs, and does not reveal it.
	ID     string `json:"id"`
	Secret []byte `json:"secret"`
}

// NewKey returns a random key.
func NewKey() Key {
	k := Key{Secret: make([]byte, 32)}
	_, _ = rand.Read(k.Secret) // never fails
	k.ID = hex.EncodeToString(derive(k.Secret, "tocsin key ID")[:8])
	return k
}

// gossipKey returns the AES key for gossip.
func (k Key) gossipKey() []byte { return derive(k.Secret, "tocsin gossip 1") }

// tlsKey returns the key pair for TLS.
func (k Key) tlsKey() ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(derive(k.Secret, "tocsin tls 1"))
}

// organization marks a certificate as Tocsin's.
const organization = "Tocsin"

// certificate returns a self-signed certificate for k. Peers trust only its public key. The name of
// the cluster, which is empty for a node that has none, serves to explain a refusal.
func (k Key) certificate(cluster model.ClusterID) (tls.Certificate, error) {
	key := k.tlsKey()
	template := &x509.Certificate{
		Subject:  pkix.Name{Organization: []string{organization}, CommonName: string(cluster)},
		NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // no expiry; see RFC 5280, 4.1.2.5
		KeyUsage: x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("sign a certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

// derive returns a 32-byte key for the given purpose.
func derive(secret []byte, purpose string) []byte {
	b, err := hkdf.Key(sha256.New, secret, nil, purpose, sha256.Size)
	if err != nil {
		panic("BUG: " + err.Error()) // cannot fail for this length
	}
	return b
}
