package exchange

import (
	"math"
	"math/bits"
)

// buckets is the number of checksums in a comparison. With 50,000 alerts, a bucket holds about 50.
// If one alert differs, all alerts in its bucket are listed.
const buckets = 1024

// bucketOf uses the upper bits of the hash, because the store uses the lower ones.
func bucketOf(hash uint64) int { return int(hash >> (64 - 10)) }

// noHorizon is the horizon that includes all alerts in a comparison. See sumsOf.
const noHorizon = math.MaxInt64

// sums holds one order-independent checksum per bucket.
type sums [buckets]uint64

// sumsOf computes the checksums of the alerts that are offered or unconfirmed, and were last updated at or
// before horizon. Some refreshes are in transit at any moment, and a horizon in the past leaves
// them out of the comparison.
func sumsOf(s Store, horizon int64) *sums {
	var out sums
	for e := range s.Entries() {
		if (e.Offer || e.Unconfirmed) && e.State.Updated <= horizon {
			out[bucketOf(e.State.Hash)] += mix(e.State)
		}
	}
	return &out
}

// mix hashes a state so that every input bit affects the whole result.
func mix(s State) uint64 {
	h := s.Hash
	for _, v := range [...]uint64{uint64(s.Updated), uint64(s.Ends), s.Sum} {
		h = (bits.RotateLeft64(h, 27) ^ v) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	h *= 0xbf58476d1ce4e5b9
	return h ^ h>>32
}

// bucketSet is a bitmap of buckets.
type bucketSet [buckets / 8]byte

func (d *bucketSet) add(b int) { d[b/8] |= 1 << (b % 8) }

func (d *bucketSet) has(b int) bool { return d[b/8]&(1<<(b%8)) != 0 }

// listing returns the entries of the buckets in d, indexed by bucket.
func (d *bucketSet) listing(s Store) [][]Entry {
	out := make([][]Entry, buckets)
	for e := range s.Entries() {
		if b := bucketOf(e.State.Hash); d.has(b) {
			out[b] = append(out[b], e)
		}
	}
	return out
}
