package model

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// AlertHash identifies an alert by its labels. It is taken from the SHA-256 of the sorted labels,
// each encoded as name, 0xff, value, 0xff. A cryptographic hash is used so that a sender cannot
// craft labels that collide with another alert.
//
// The highest values are reserved for imported hashes. Alertmanager's notification log stores only
// the xxhash of each alert. A ledger entry imported from that log therefore refers to alerts by
// their xxhash, until the entry's next notification.
type AlertHash uint64

// firstImported is the lowest imported hash. An imported hash keeps the low 48 bits of the xxhash,
// which is enough to distinguish the alerts of one group.
const firstImported AlertHash = 0xffff << 48

// NewAlertHash derives an AlertHash from the SHA-256 of an alert's labels. The result is always
// below the range of imported hashes.
func NewAlertHash(sum [sha256.Size]byte) AlertHash {
	return AlertHash(binary.BigEndian.Uint64(sum[:])) % firstImported
}

// ImportedHash converts an xxhash from Alertmanager's notification log to an AlertHash.
func ImportedHash(xxhash uint64) AlertHash { return firstImported | AlertHash(xxhash) }

// CutImported splits s into its ordinary hashes and its imported hashes.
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
