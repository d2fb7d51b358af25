package alert

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"strings"
	"sync"
	"sync/atomic"
)

// shardCount is a power of two. A request holds a shard for one alert at a time, so two of
// them rarely meet.
const shardCount = 64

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

// seed and salt are random, so that senders cannot choose labels that crowd one place.
var (
	seed = maphash.MakeSeed()
	salt = maphash.String(seed, "salt") | 1
)

func (x *index) home(key uint64) int {
	hi, lo := bits.Mul64(key^salt, 0x9e3779b97f4a7c15)
	i, _ := bits.Mul64((hi^lo)*salt, uint64(len(x.slots)))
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
		if s := &x.slots[i]; s.record != nil && s.record.left() {
			s.record = nil
			x.used--
		}
	}
	if x.used < before {
		x.rebuild()
	}
}

// collect moves the records that are resolved and not held to dst.
func (x *index) collect(dst []*Record, now int64) []*Record {
	for i := range x.slots {
		if r := x.slots[i].record; r != nil && r.Holds() == 0 && r.Load().resolvedAt(now) && r.retire() {
			dst = append(dst, r)
		}
	}
	x.sweep()
	return dst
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

// byJSON finds records by the JSON of their labels as Prometheus writes it: sorted, and without
// spaces. So a refresh is compared with the stored alert without being taken apart. Its locks are
// taken inside a shard's.
type byJSON [shardCount]index

// jsonKey hashes the inside of an object, up to the first closing brace, which mostly is its end.
func jsonKey(json []byte) (key uint64, size int) {
	json, _, _ = bytes.Cut(json, []byte("}"))
	return maphash.Bytes(seed, json), len(json)
}

// add leaves out labels that may not read back from their JSON as they are.
func (x *byJSON) add(r *Record) {
	ls := r.Load().Labels
	if !ls.plain() {
		return
	}
	json, _, _ := strings.Cut(ls.json(), "}")
	key := maphash.String(seed, json) // as jsonKey
	part := &x[key%shardCount]
	part.mu.Lock()
	defer part.mu.Unlock()
	part.put(key, r)
}

// plain reports whether no name or value is empty or needs an escape: only then an entry has a 0.
func (ls Labels) plain() bool {
	c := ls.cursor()
	return strings.IndexByte(ls.text[c.entry:c.json], 0) < 0
}

func (x *byJSON) sweep() {
	for i := range x {
		x[i].mu.Lock()
		x[i].sweep()
		x[i].mu.Unlock()
	}
}

// Guess sets dst, of 64 at most, to the stored alerts that the first alerts in a piece of JSON
// probably are, or to nil. They may be any others: the caller has to compare.
func (s *Store) Guess(dst []*Alert, json []byte) {
	keys := appendKeys(make([]uint64, 0, ahead), json)
	prefetchSlots(len(keys), func(i int) (*index, uint64) { return &s.byJSON[keys[i]%shardCount], keys[i] })
	var records [ahead]*Record
	for i, key := range keys {
		part := &s.byJSON[key%shardCount]
		part.mu.RLock()
		records[i] = part.get(key)
		part.mu.RUnlock()
	}
	var alerts [ahead]*Alert
	for i, r := range records {
		if r != nil {
			alerts[i] = r.Load()
		}
	}
	prefetch(alerts[:])
	copy(dst, alerts[:])
}

// appendKeys appends the key of each object of labels in json, until keys is full.
func appendKeys(keys []uint64, json []byte) []uint64 {
	for len(keys) < cap(keys) {
		at := bytes.IndexByte(json, '{')
		if at < 0 {
			break
		}
		size := 0
		if bytes.HasSuffix(json[:at], []byte(`"labels":`)) {
			var key uint64
			key, size = jsonKey(json[at+1:])
			keys = append(keys, key)
		}
		json = json[at+1+size:]
	}
	return keys
}

// prefetchSlots reads where so many keys, ahead at most, are in their indexes.
func prefetchSlots(n int, of func(i int) (*index, uint64)) {
	homes := make([]*slot, 0, 2*ahead)
	for i := range n {
		x, key := of(i)
		x.mu.RLock()
		if x.used > 0 {
			home := x.home(key) // probing often goes on into the next cache line
			homes = append(homes, &x.slots[home], &x.slots[min(home+4, len(x.slots)-1)])
		}
		x.mu.RUnlock()
	}
	for _, s := range homes {
		s.key.Load()
	}
}
