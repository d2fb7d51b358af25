package alert

import (
	"hash/maphash"
	"math/bits"
	"sync"
	"sync/atomic"
)

// shardCount is the number of independently locked parts of the store. It must be a power of two. A
// request locks a shard for only one alert at a time, so contention is rare.
const shardCount = 64

// index maps 64-bit keys to records. It is a hash table with linear probing, in which a lookup
// reads one cache line, whereas Go's map reads three. That matters because memory latency dominates
// the cost of a refresh. The zero index is empty.
type index struct {
	// mu must be held by callers of the methods.
	mu    sync.RWMutex
	slots []slot
	used  int
}

type slot struct {
	key    atomic.Uint64 // atomic because prefetchSlots reads it without the lock
	record *Record       // nil if the slot is free
}

// seed and salt are random, so that senders cannot craft labels that collide in an index.
var (
	seed = maphash.MakeSeed()
	salt = maphash.String(seed, "salt") | 1
)

// home returns the slot at which probing for key starts.
func (x *index) home(key uint64) int {
	hi, lo := bits.Mul64(key^salt, 0x9e3779b97f4a7c15)
	i, _ := bits.Mul64((hi^lo)*salt, uint64(len(x.slots)))
	return int(i)
}

// find returns the slot that has key, or the free slot where key belongs.
func (x *index) find(key uint64) *slot {
	for i := x.home(key); ; {
		if s := &x.slots[i]; s.record == nil || s.key.Load() == key {
			return s
		}
		i++
		if i == len(x.slots) {
			i = 0
		}
	}
}

// get returns the record for key, or nil.
func (x *index) get(key uint64) *Record {
	if x.used == 0 {
		return nil
	}
	return x.find(key).record
}

func (x *index) put(key uint64, r *Record) {
	if x.used*5 >= len(x.slots)*4 {
		x.rebuild()
	}
	s := x.find(key)
	if s.record == nil {
		x.used++
	}
	s.key.Store(key)
	s.record = r
}

// sweep removes retired records.
func (x *index) sweep() {
	before := x.used
	for i := range x.slots {
		if s := &x.slots[i]; s.record != nil && s.record.isRetired() {
			s.record = nil
			x.used--
		}
	}
	if x.used < before {
		x.rebuild()
	}
}

// collect retires and removes the records that are resolved and not held, and appends them to dst.
func (x *index) collect(dst []*Record, now int64) []*Record {
	for i := range x.slots {
		r := x.slots[i].record
		collectable := r != nil && r.Holds() == 0 && r.Load().resolvedAt(now)
		if collectable && r.retire() {
			dst = append(dst, r)
		}
	}
	x.sweep()
	return dst
}

// rebuild resizes the table so that it is half full.
func (x *index) rebuild() {
	old := x.slots
	x.slots, x.used = make([]slot, 2*x.used+8), 0
	for i := range old {
		if s := &old[i]; s.record != nil {
			x.put(s.key.Load(), s.record)
		}
	}
}
