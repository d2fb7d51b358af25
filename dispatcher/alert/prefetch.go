package alert

import (
	"iter"
	"runtime"
	"slices"
)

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
