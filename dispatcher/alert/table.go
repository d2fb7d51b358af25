package alert

import (
	"cmp"
	"hash/maphash"
	"iter"
	"runtime"
	"slices"
	"sync"
)

// table lists the records by fingerprint, which is the order of the API. Each part has a range
// of fingerprints. Its locks are taken inside a shard's.
type table [1 << tableBits]tablePart

const tableBits = 7

type tablePart struct {
	mu   sync.Mutex // guards what follows
	rows []row
	// sorted counts the rows that are in order. Those after them came since the last listing.
	sorted int
}

type row struct {
	fingerprint uint64
	labels      signature
	record      *Record
}

func compareRows(a, b row) int {
	if a.fingerprint != b.fingerprint {
		return cmp.Compare(a.fingerprint, b.fingerprint)
	}
	return Compare(a.record.Load(), b.record.Load())
}

// signature is a Bloom filter of label values, four bits for each. Of the alerts with ten labels that
// lack a value, one in 200 has its bits. A search reads only the alerts that have them. Lists of
// alerts by label would take several times the memory, as most labels belong to a single alert.
type signature [2]uint64

func signatureOf(ls Labels) (s signature) {
	for _, value := range ls.All() {
		s.add(value)
	}
	return s
}

func (s *signature) add(value string) {
	h := maphash.String(seed, value)
	s[0] |= 1<<(h&63) | 1<<(h>>6&63)
	s[1] |= 1<<(h>>12&63) | 1<<(h>>18&63)
}

func (s *signature) has(o signature) bool { return o[0]&^s[0]|o[1]&^s[1] == 0 }

func (t *table) add(r *Record) {
	a := r.Load()
	p, labels := &t[a.Fingerprint>>(64-tableBits)], signatureOf(a.Labels)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rows = append(p.rows, row{a.Fingerprint, labels, r})
}

// batches goes through the records that may have the labels. The caller must not keep a batch.
func (t *table) batches(labels signature) iter.Seq[[]*Record] {
	return func(yield func([]*Record) bool) {
		var batch []*Record
		for i := range t {
			if batch = t[i].list(batch, labels); len(batch) < ahead/2 && i < len(t)-1 {
				continue
			}
			// Until the sweep, a label set may have a record that has left beside a new one.
			if !yield(slices.DeleteFunc(batch, (*Record).left)) {
				return
			}
			batch = batch[:0]
		}
	}
}

func (p *tablePart) list(dst []*Record, labels signature) []*Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sort()
	rows := p.rows
	for i := range rows {
		if rows[i].labels.has(labels) {
			dst = append(dst, rows[i].record)
		}
	}
	return dst
}

// sort merges the new rows into the others, from the end. The caller has the lock.
func (p *tablePart) sort() {
	old, added := p.rows[:p.sorted], slices.Clone(p.rows[p.sorted:])
	slices.SortFunc(added, compareRows)
	for i, r := range slices.Backward(added) {
		at, _ := slices.BinarySearchFunc(old, r, compareRows)
		copy(p.rows[at+i+1:], old[at:])
		p.rows[at+i], old = r, old[:at]
	}
	p.sorted = len(p.rows)
}

// sweep drops the records that have left the store.
func (p *tablePart) sweep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sort()
	p.rows = slices.DeleteFunc(p.rows, func(r row) bool { return r.record.left() })
	p.sorted = len(p.rows)
	if len(p.rows) < cap(p.rows)/4 { // after a storm
		p.rows = append([]row(nil), p.rows...)
	}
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
			if len(some) > 1 {
				prefetch(alerts[:len(some)])
			}
			for i := range some {
				if !yield(n+i, some[i]) {
					return
				}
			}
			n += len(some)
		}
	}
}

// PrefetchTimes brings the records and their alerts into the cache, but not the labels.
func PrefetchTimes(records []*Record) {
	var sum int64
	for _, r := range records {
		sum += r.Load().EndsAt
	}
	runtime.KeepAlive(sum)
}

// prefetch follows the pointers of the alerts, one step at a time. Alerts may be nil.
func prefetch(alerts []*Alert) {
	const cacheLine, maxBytes = 64, 1 << 10
	var sum byte
	found := make([]*Alert, 0, ahead)
	for _, a := range alerts {
		if a != nil {
			found = append(found, a)
			sum += byte(a.Labels.Size()) + byte(a.EndsAt) + byte(a.keptUntil)
		}
	}
	for _, a := range found {
		if list := a.Annotations.list; len(list) > 0 {
			sum += byte(list[0].Size() + list[len(list)-1].Size())
		}
		if text := a.Labels.text; text != "" {
			for i := 0; i < min(len(text), maxBytes); i += cacheLine {
				sum += text[i]
			}
			sum += text[len(text)-1]
		}
	}
	for _, a := range found {
		for _, one := range a.Annotations.list {
			sum += one.text[0] + one.text[len(one.text)-1]
		}
	}
	runtime.KeepAlive(sum)
}
