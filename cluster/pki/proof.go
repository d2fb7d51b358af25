package pki

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
)

// TokenKey is a key for proofs, derived from a token, a password or a shared secret.
type TokenKey [sha256.Size]byte

// String hides the key.
func (TokenKey) String() string { return "(secret)" }

// GoString hides the key.
func (TokenKey) GoString() string { return "(secret)" }

// Side identifies the author of a proof.
type Side string

// The two sides of a connection. The values are part of the wire format.
const (
	SideClient Side = "asking"
	SideServer Side = "answering"
)

// Proof returns a MAC that proves knowledge of k without revealing it. The MAC covers the side, the
// connection's binding (see Binding) and the transcript, so it cannot be replayed or relayed to
// another connection.
func (k TokenKey) Proof(side Side, binding, transcript []byte) []byte {
	return k.proof(side, binding, sha256.Sum256(transcript))
}

func (k TokenKey) proof(side Side, binding []byte, digest [sha256.Size]byte) []byte {
	h := hmac.New(sha256.New, k[:])
	h.Write([]byte("tocsin proof 1\x00" + string(side) + "\x00"))
	bindingSum := sha256.Sum256(binding)
	h.Write(bindingSum[:])
	h.Write(digest[:])
	return h.Sum(nil)
}

// Verify reports whether proof is valid for the given side. It compares in constant time.
func (k TokenKey) Verify(proof []byte, side Side, binding, transcript []byte) bool {
	return equal(proof, k.Proof(side, binding, transcript)) == 1
}

func equal(a, b []byte) int { return subtle.ConstantTimeCompare(a, b) }
