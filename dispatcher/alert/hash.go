package alert

import (
	"crypto/sha256"

	"github.com/cespare/xxhash/v2"

	"tocsin/fsm/model"
)

// Hash returns the hash that identifies these labels in the store and in the ledger. See
// model.AlertHash.
func (ls Labels) Hash() model.AlertHash { return ls.HashSelected(anyName) }

// HashSelected returns ls.Select(keep).Hash() without building the selection.
func (ls Labels) HashSelected(keep func(name string) bool) model.AlertHash {
	return hashText(ls.appendText(make([]byte, 0, 512), keep))
}

// ImportedHash returns the hash that an imported notification log uses for these labels. A sender
// can craft labels that collide under this hash, so never use it to identify an alert.
func (ls Labels) ImportedHash() model.AlertHash {
	return model.ImportedHash(xxhash.Sum64(ls.appendText(make([]byte, 0, 512), anyName)))
}

func anyName(string) bool { return true }

// appendText appends the text that is hashed: each name and value, followed by a separator.
func (ls Labels) appendText(b []byte, keep func(name string) bool) []byte {
	for n, v := range ls.All() {
		if keep(n) {
			b = append(append(b, n...), separator)
			b = append(append(b, v...), separator)
		}
	}
	return b
}

func hashText(text []byte) model.AlertHash { return model.NewAlertHash(sha256.Sum256(text)) }

// separator follows every name and value in hashed text. It cannot occur in a name or value,
// because the byte 0xff is never valid UTF-8.
const separator = 0xff

// Parameters of the 64-bit FNV-1a hash.
const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

// Fingerprint returns Alertmanager's fingerprint of the labels, a 64-bit FNV-1a hash. Senders can
// craft collisions, so use it only for display.
func (ls Labels) Fingerprint() uint64 {
	sum := uint64(fnvOffset)
	for n, v := range ls.All() {
		sum = fnvAdd(fnvAdd(sum, n), v)
	}
	return sum
}

// fnvAdd adds s and a separator to sum.
func fnvAdd(sum uint64, s string) uint64 {
	for i := range len(s) {
		sum = (sum ^ uint64(s[i])) * fnvPrime
	}
	return (sum ^ separator) * fnvPrime
}
