package alert

import (
	"crypto/sha256"

	"github.com/cespare/xxhash/v2"

	"tocsin/fsm/model"
)

// Hash identifies these labels in the store and in the ledger; see model.AlertHash.
func (ls Labels) Hash() model.AlertHash { return ls.HashSelected(anyName) }

// HashSelected is the Hash of what Select returns, without making that.
func (ls Labels) HashSelected(keep func(name string) bool) model.AlertHash {
	return hashText(ls.appendText(make([]byte, 0, 512), keep))
}

// ImportedHash is the hash that an imported notification log has for these labels. Senders can
// choose labels that give any ImportedHash, so it must never identify an alert.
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
