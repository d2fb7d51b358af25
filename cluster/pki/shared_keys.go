package pki

import (
	"bytes"
	"crypto/hkdf"
	"crypto/sha256"
	"slices"
)

// SharedKeys holds one key for each secret in a configuration. Two nodes use them to prove that
// they have secrets in common, even if the rest of their configurations differs. The secrets must
// have high entropy, because the receiver of a proof can test guesses offline.
type SharedKeys []TokenKey

// MaxShared limits the keys that a node derives and the proofs that it checks.
const MaxShared = 32

// NewSharedKeys derives keys from the first MaxShared secrets.
func NewSharedKeys(secrets []string) SharedKeys {
	keys := make(SharedKeys, 0, min(len(secrets), MaxShared))
	for _, s := range secrets[:min(len(secrets), MaxShared)] {
		k, err := hkdf.Key(sha256.New, []byte(s), nil, "tocsin shared secret 1", sha256.Size)
		if err != nil {
			panic("BUG: " + err.Error()) // cannot fail for this length
		}
		keys = append(keys, TokenKey(k))
	}
	return keys
}

// Proofs returns the TokenKey.Proof of each key. They are sorted by value, so that their order
// reveals nothing about the configuration.
func (ks SharedKeys) Proofs(side Side, binding, transcript []byte) [][]byte {
	digest := sha256.Sum256(transcript)
	out := make([][]byte, len(ks))
	for i, k := range ks {
		out[i] = k.proof(side, binding, digest)
	}
	slices.SortFunc(out, bytes.Compare)
	return out
}

// CountProven returns the number of keys for which proofs contains a valid proof. It compares in
// constant time.
func (ks SharedKeys) CountProven(proofs [][]byte, side Side, binding, transcript []byte) (count int) {
	if len(proofs) > MaxShared {
		return 0
	}
	for _, expected := range ks.Proofs(side, binding, transcript) {
		found := 0
		for _, p := range proofs {
			found |= equal(p, expected)
		}
		count += found
	}
	return count
}
