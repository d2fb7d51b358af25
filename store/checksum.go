package store

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// Checksum reads the whole state and returns the sum of the hashes of all records except Meta.
// Unlike Meta.Hash, it is computed from the data rather than stored, so it reveals a record that
// was altered on disk.
func (t *Tx) Checksum() (sum uint64) {
	for b := range stateLayout.buckets {
		for key, value := range t.ascend(bucket(b)) {
			sum += hashRecord(bucket(b), key, value)
		}
	}
	return sum
}

// ChecksumDelta returns how much the transaction's writes so far have added to Checksum, modulo 2^64.
func (t *Tx) ChecksumDelta() uint64 { return t.checksumDelta }

// hashRecord returns a record's contribution to the checksum, which is 0 for Meta and for a missing
// record.
func hashRecord(b bucket, key, value []byte) uint64 {
	if b == bucketState || len(value) == 0 {
		return 0
	}
	var d xxhash.Digest
	d.Reset()
	_, _ = d.Write(binary.BigEndian.AppendUint32([]byte{byte(b)}, uint32(len(key))))
	_, _ = d.Write(key)
	_, _ = d.Write(value)
	return d.Sum64()
}
