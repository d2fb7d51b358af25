package model

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// AlertHash identifies an alert by its labels. It is taken from the SHA-256 of the sorted labels,
// each encoded as name, 0xff, value, 0xff. A sender therefore cannot construct labels that have the
// hash of another alert.
//
// The highest values are reserved for imported hashes. Alertmanager's notification log has only the
// xxhash of each alert, so a ledger entry that was imported from that log refers to alerts by their
// xxhash until its next notification.
type AlertHash uint64

// firstImported is the lowest imported hash. The 48 bits that remain distinguish the alerts of
// one group.
const firstImported AlertHash = 0xffff << 48

// NewAlertHash returns the hash of the labels with this SHA-256. It is never an imported hash.
func NewAlertHash(sum [sha256.Size]byte) AlertHash {
	return AlertHash(binary.BigEndian.Uint64(sum[:])) % firstImported
}

// ImportedHash returns the hash that stands for an alert in Alertmanager's notification log.
func ImportedHash(xxhash uint64) AlertHash { return firstImported | AlertHash(xxhash) }

// CutImported splits s into the hashes that identify alerts and the imported hashes.
func (s AlertSet) CutImported() (native, imported AlertSet) {
	switch i, _ := slices.BinarySearch(s, firstImported); i {
	case len(s):
		return s, nil
	case 0:
		return nil, s
	default:
		return s[:i:i], s[i:]
	}
}
