package nodeauth

import (
	"crypto/hmac"
	"crypto/sha256"
)

// ProofKey is a key for proofs, derived from a join token or by Pace.
type ProofKey [sha256.Size]byte

// String hides the key.
func (ProofKey) String() string { return "(secret)" }

// GoString hides the key.
func (ProofKey) GoString() string { return "(secret)" }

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
func (k ProofKey) Proof(side Side, binding, transcript []byte) []byte {
	digest := sha256.Sum256(transcript)
	h := hmac.New(sha256.New, k[:])
	h.Write([]byte("tocsin proof 1\x00" + string(side) + "\x00"))
	bindingSum := sha256.Sum256(binding)
	h.Write(bindingSum[:])
	h.Write(digest[:])
	return h.Sum(nil)
}

// Verify reports whether proof is valid for the given side. It compares in constant time.
func (k ProofKey) Verify(proof []byte, side Side, binding, transcript []byte) bool {
	return hmac.Equal(proof, k.Proof(side, binding, transcript))
}
