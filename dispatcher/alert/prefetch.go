package alert

import (
	"iter"
	"runtime"
	"slices"
)

// prefetchBatch is the number of alerts that are prefetched together.
const prefetchBatch = 64

// Prefetched iterates over items, loading the labels and annotations of their alerts into the CPU
// cache ahead of time.
//
// A large number of alerts does not fit in the cache, and processing them one by one incurs about
// five cache misses each. A tight loop that only reads lets those misses overlap. Prefetching never
// changes a result.
func Prefetched[T any](items []T, alertOf func(T) *Alert) iter.Seq2[int, T] {
	return func(yield func(int, T) bool) {
		var alerts [prefetchBatch]*Alert
		n := 0
		for chunk := range slices.Chunk(items, prefetchBatch) {
			for i := range chunk {
				alerts[i] = alertOf(chunk[i])
			}
			if len(chunk) > 1 {
				prefetch(alerts[:len(chunk)])
			}
			for i := range chunk {
				if !yield(n+i, chunk[i]) {
					return
				}
			}
			n += len(chunk)
		}
	}
}

// PrefetchTimes loads the records and their alerts into the CPU cache, but not their labels.
func PrefetchTimes(records []*Record) {
	var sum int64
	for _, r := range records {
		sum += r.Load().EndsAt
	}
	runtime.KeepAlive(sum)
}

// prefetch loads the alerts' labels and annotations into the CPU cache. It follows one level of
// pointers for all alerts before the next level, so that the cache misses overlap. Elements may be
// nil.
func prefetch(alerts []*Alert) {
	const cacheLine, maxBytes = 64, 1 << 10
	var sum byte
	found := make([]*Alert, 0, prefetchBatch)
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
		for _, pair := range a.Annotations.list {
			sum += pair.text[0] + pair.text[len(pair.text)-1]
		}
	}
	runtime.KeepAlive(sum)
}

// prefetchSlots loads the slots of n keys into the CPU cache. keyAt returns the i-th key and the
// index that it belongs to. n must not exceed prefetchBatch.
func prefetchSlots(n int, keyAt func(i int) (*index, uint64)) {
	homes := make([]*slot, 0, 2*prefetchBatch)
	for i := range n {
		x, key := keyAt(i)
		x.mu.RLock()
		if x.used > 0 {
			home := x.home(key) // probing often continues into the next cache line
			homes = append(homes, &x.slots[home], &x.slots[min(home+4, len(x.slots)-1)])
		}
		x.mu.RUnlock()
	}
	for _, s := range homes {
		s.key.Load()
	}
}
