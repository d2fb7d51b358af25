package alert

import (
	"iter"
	"runtime"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// shardCount is a power of two. A request holds a shard for one alert at a time, so two of
// them rarely meet.
const shardCount = 64

// shard is the records whose hashes end alike.
type shard struct {
	// index has them by hash. Its lock guards the whole shard.
	index
	// rows are the same records, for searches by label.
	rows []row
}

type row struct {
	labels signature
	record *Record
}

// signature is a Bloom filter of labels, four bits for each. Of the alerts with ten labels that
// lack a label, one in 200 has its bits. A search reads only the alerts that have them. Lists of
// alerts by label would take several times the memory, as most labels belong to a single alert.
type signature [2]uint64

func signatureOf(ls []Label) (s signature) {
	for _, l := range ls {
		h := xxhash.Sum64String(l.text)
		s[0] |= 1<<(h&63) | 1<<(h>>6&63)
		s[1] |= 1<<(h>>12&63) | 1<<(h>>18&63)
	}
	return s
}

func (s *signature) has(o signature) bool { return o[0]&^s[0]|o[1]&^s[1] == 0 }

// add takes a new record in. The caller has the lock.
func (sh *shard) add(r *Record) {
	a := r.Load()
	sh.put(uint64(a.Hash), r)
	sh.rows = append(sh.rows, row{signatureOf(a.Labels), r})
}

// list appends the records that may have the labels.
func (sh *shard) list(dst []*Record, labels signature) []*Record {
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	for i := range sh.rows {
		if r := &sh.rows[i]; r.labels.has(labels) {
			dst = append(dst, r.record)
		}
	}
	return dst
}

// collect moves the records that are resolved and not held to dst.
func (sh *shard) collect(dst []*Record, now int64) []*Record {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.rows = slices.DeleteFunc(sh.rows, func(r row) bool {
		if !r.record.Load().resolvedAt(now) || !r.record.retire() {
			return false
		}
		dst = append(dst, r.record)
		return true
	})
	sh.sweep()
	if len(sh.rows) < cap(sh.rows)/4 { // after a storm
		sh.rows = append([]row(nil), sh.rows...)
	}
	return dst
}

// Many alerts do not fit the processor's caches, and code that works on one after the other waits
// for memory five times for each. A short loop that only reads has many such waits under way at
// once. Nothing here changes a result.

// ahead is how many alerts are prefetched together.
const ahead = 64

// Prefetched goes through items, with the labels and annotations of their alerts in the cache.
func Prefetched[T any](items []T, alertOf func(T) *Alert) iter.Seq2[int, T] {
	return func(yield func(int, T) bool) {
		var alerts [ahead]*Alert
		n := 0
		for some := range slices.Chunk(items, ahead) {
			for i := range some {
				alerts[i] = alertOf(some[i])
			}
			prefetch(alerts[:len(some)])
			for i := range some {
				if !yield(n+i, some[i]) {
					return
				}
			}
			n += len(some)
		}
	}
}

// prefetch follows the pointers of the alerts, one step at a time. Alerts may be nil.
func prefetch(alerts []*Alert) {
	var sum byte
	lists := make([]Labels, 0, 2*ahead)
	for _, a := range alerts {
		if a != nil {
			lists = append(lists, a.Labels, a.Annotations.list)
			sum += byte(a.keptUntil)
		}
	}
	for _, ls := range lists {
		if n := len(ls); n > 0 {
			sum += byte(len(ls[0].text) + len(ls[n/2].text) + len(ls[n-1].text))
		}
	}
	for _, ls := range lists {
		for _, l := range ls {
			sum += l.text[0] + l.text[len(l.text)-1]
		}
	}
	runtime.KeepAlive(sum)
}

// prefetchSlots reads where so many keys, ahead at most, are in their indexes.
func prefetchSlots(n int, of func(i int) (*index, uint64)) {
	homes := make([]*slot, 0, ahead)
	for i := range n {
		x, key := of(i)
		x.mu.RLock()
		if x.used > 0 {
			homes = append(homes, &x.slots[x.home(key)])
		}
		x.mu.RUnlock()
	}
	for _, s := range homes {
		s.key.Load()
	}
}
