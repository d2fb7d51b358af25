package silence

import (
	"maps"
	"sync"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// matchCache caches the matching silences of each alert. Each shard keeps two generations of
// entries, and drops the older one when the newer one is full.
type matchCache [numShards]struct {
	mu       sync.Mutex
	cur, old map[model.AlertHash]cacheEntry
}

const (
	numShards = 32
	// maxShardSize limits the cache to 2 * numShards * maxShardSize alerts, about a million.
	maxShardSize = 16384
)

// cacheEntry holds the silences that match one alert. rewinds, rev and maxRev are copied from the
// snapshot in which they were found. Silences that had expired at queriedAt are omitted.
type cacheEntry struct {
	rewinds, rev, maxRev uint64
	queriedAt            model.Millis
	found                []*compiled
}

func (m *matchCache) get(h model.AlertHash) (cacheEntry, bool) {
	s := &m[h%numShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if v, ok := s.cur[h]; ok {
		return v, true
	}
	v, ok := s.old[h]
	return v, ok
}

func (m *matchCache) put(h model.AlertHash, v cacheEntry) {
	s := &m[h%numShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.cur) >= maxShardSize {
		s.old, s.cur = s.cur, nil
	}
	if s.cur == nil {
		s.cur = make(map[model.AlertHash]cacheEntry)
	}
	s.cur[h] = v
}

func (m *matchCache) len() (n int) {
	for i := range m {
		s := &m[i]
		s.mu.Lock()
		n += len(s.cur) + len(s.old)
		s.mu.Unlock()
	}
	return n
}

// PruneCache forgets the silences of the alerts that are not in the store. Call it after the store's GC.
func (sr *Silencer) PruneCache(store *alert.Store) {
	isGone := func(h model.AlertHash, _ cacheEntry) bool {
		_, stored := store.Get(h)
		return !stored
	}
	for i := range sr.cache {
		s := &sr.cache[i]
		s.mu.Lock()
		maps.DeleteFunc(s.cur, isGone)
		maps.DeleteFunc(s.old, isGone)
		s.mu.Unlock()
	}
}
