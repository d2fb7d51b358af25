package fsm

import (
	"sync"

	"github.com/cespare/xxhash/v2"

	"tocsin/fsm/wire"
)

// Checksum returns a hash of the whole state at Index, for comparison with other nodes (I5).
// StateHash alone is not enough: it covers only the sequence of applied changes, and would miss a
// record that was corrupted on disk. Checksum therefore also covers the content of every record, as
// loaded from the state file or last written.
func (v *View) Checksum() uint64 {
	meta := v.meta()
	return xxhash.Sum64(wire.Encode(&meta)) + v.contentSum
}

// ChecksumAt returns the View.Checksum that the state had after the log entry at index. Checksums
// are kept in memory for the last 1,024 entries, and are discarded when the machine is reopened or
// restored. The second result reports whether the checksum is available.
func (m *Machine) ChecksumAt(index uint64) (sum uint64, ok bool) { return m.checksums.get(index) }

// checksum is the View.Checksum at one index.
type checksum struct{ index, sum uint64 }

func checksumOf(v *View) checksum { return checksum{v.index, v.Checksum()} }

// checksumRing holds the checksums of the newest log entries. It is safe for concurrent use.
type checksumRing struct {
	mu    sync.Mutex
	slots [checksumsKept]checksum // indexed by log index modulo checksumsKept; guarded by mu
}

const checksumsKept = 1024

func (r *checksumRing) add(sums []checksum) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range sums {
		r.slots[c.index%checksumsKept] = c
	}
}

// reset discards all checksums and records the checksum of v.
func (r *checksumRing) reset(v *View) {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.slots[:])
	r.slots[v.index%checksumsKept] = checksumOf(v)
}

func (r *checksumRing) get(index uint64) (sum uint64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.slots[index%checksumsKept]
	return c.sum, index > 0 && c.index == index
}
