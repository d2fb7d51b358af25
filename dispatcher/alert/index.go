package alert

import (
	"hash/maphash"
	"math/bits"
	"sync"
	"sync/atomic"
)

// index finds records by a 64-bit key. It is a hash table with linear probing, so a lookup reads
// one cache line where Go's map reads three, and a refresh is mostly waiting for memory. The zero
// index is empty.
type index struct {
	// mu is taken by the caller of the methods.
	mu    sync.RWMutex
	slots []slot
	used  int
}

type slot struct {
	key    atomic.Uint64 // prefetchSlots reads it without the lock
	record *Record       // nil: the slot is free
}

// seed keeps senders from choosing labels that crowd one place.
var seed = maphash.MakeSeed()

func (x *index) home(key uint64) int {
	i, _ := bits.Mul64(maphash.Comparable(seed, key), uint64(len(x.slots)))
	return int(i)
}

// find returns the slot of the key, or the free one where it belongs.
func (x *index) find(key uint64) *slot {
	for i := x.home(key); ; {
		if s := &x.slots[i]; s.record == nil || s.key.Load() == key {
			return s
		}
		if i++; i == len(x.slots) {
			i = 0
		}
	}
}

// get returns nil if there is no record.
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

// sweep drops the records that have left the store.
func (x *index) sweep() {
	before := x.used
	for i := range x.slots {
		if s := &x.slots[i]; s.record != nil && s.record.holds.Load() == gone {
			s.record = nil
			x.used--
		}
	}
	if x.used < before {
		x.rebuild()
	}
}

// rebuild leaves the table half full.
func (x *index) rebuild() {
	old := x.slots
	x.slots, x.used = make([]slot, 2*x.used+8), 0
	for i := range old {
		if s := &old[i]; s.record != nil {
			x.put(s.key.Load(), s.record)
		}
	}
}
