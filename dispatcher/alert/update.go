package alert

import (
	"slices"
	"time"
)

// Put stores, in order, alerts that were posted to this node. It computes the hash and fingerprint
// of any alert that lacks them. The store keeps copies, so the caller may reuse batch.
//
// A posted update supersedes everything previously received from other nodes. Posted updates are
// ordered among themselves by UpdatedAt, so a request that was overtaken by a later one does not
// undo it. An update that arrived LateThreshold or more before now may be older than the other
// nodes' state, so it is applied as in Merge.
func (s *Store) Put(now time.Time, batch []Alert) PutResult {
	return s.apply(now, batch, Posted)
}

// Merge stores alerts that were received from another node, or saved before a restart. The later
// UpdatedAt wins, and ties are broken by content, so the result does not depend on the order of
// calls.
func (s *Store) Merge(now time.Time, batch []Alert) PutResult {
	return s.apply(now, batch, Merged)
}

// Raise is like Put, for an alert that this node generated. The alert counts as the newest update
// even if the clock went backwards, and no limit applies to it.
func (s *Store) Raise(now time.Time, a Alert) PutResult { return s.apply(now, []Alert{a}, Raised) }

// update is the state of applying one batch to the store.
type update struct {
	now  int64
	from Origin
	res  PutResult
	// published collects the changes for subscribers. It is nil if there are no subscribers.
	published *[]Change
}

func (s *Store) apply(now time.Time, batch []Alert, from Origin) PutResult {
	subs := s.subs.list()
	b := update{now: now.UnixNano(), from: from, published: s.subs.buffer(subs)}
	for i := range batch {
		if i%prefetchBatch == 0 {
			prefetchSlots(min(prefetchBatch, len(batch)-i), func(j int) (*index, uint64) {
				return s.shard(batch[i+j].Hash), uint64(batch[i+j].Hash)
			})
		}
		in := &batch[i]
		if in.Hash == 0 && in.Fingerprint == 0 {
			in.Hash, in.Fingerprint = in.Labels.Hash(), in.Labels.Fingerprint()
		}
		s.applyOne(in, &b)
		if i == 1 && len(b.res.Changes) == 2 { // the whole batch is probably changes
			b.res.Changes = slices.Grow(b.res.Changes, len(batch)-2)
		}
	}
	s.metrics.countCollided(b.res)
	s.subs.publish(subs, b.published, from)
	return b.res
}

func (s *Store) applyOne(in *Alert, b *update) {
	sh := s.shard(in.Hash)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := sh.get(uint64(in.Hash))
	if r == nil {
		s.insert(in, b)
		return
	}
	old := r.Load()
	if !old.Labels.Equal(in.Labels) || old.IsMarker() && !in.IsMarker() {
		b.res.Collided++
		b.res.Dropped = append(b.res.Dropped, Drop{Labels: in.Labels, Collided: true})
		return
	}
	unconfirmed := r.arrived == 0
	upd := r.nextState(old, in, b)
	if unconfirmed && r.arrived != 0 {
		b.res.Confirmed = append(b.res.Confirmed, r)
	}
	kind := classifyChange(old, upd, b.now)
	if kind == Refreshed && upd == old {
		b.res.Refreshed++
		return
	}
	if !s.admit(r, old, upd, b) {
		return
	}
	r.alert.Store(upd)
	b.record(Change{Record: r, Old: old, New: upd, Kind: kind})
}

// admit reports whether the limits allow r to change from old to upd. If not, it records the drop.
func (s *Store) admit(r *Record, old, upd *Alert, b *update) bool {
	team, ok := s.quotas.admit(r, old, upd, b.now, b.from)
	if ok {
		return true
	}
	b.res.Limited++
	b.res.Dropped = append(b.res.Dropped, Drop{Labels: upd.Labels, Team: team})
	if team == "" {
		s.metrics.countLimited(upd)
	}
	return false
}

// record adds c to the changes for subscribers and to the result, where a refresh is only counted.
func (b *update) record(c Change) {
	if b.published != nil {
		*b.published = append(*b.published, c)
	}
	if c.Kind == Refreshed {
		b.res.Refreshed++
		return
	}
	b.res.Changes = append(b.res.Changes, c)
}

// insert adds a record. The caller must hold the shard's lock.
func (s *Store) insert(in *Alert, b *update) {
	a := *in
	r := &Record{}
	if b.from != Merged {
		r.arrived = a.UpdatedAt
	}
	r.alert.Store(&a)
	if !s.admit(r, nil, &a, b) {
		return
	}
	s.shard(a.Hash).put(uint64(a.Hash), r)
	s.table.add(r)
	s.byJSON.add(r)
	s.size.Add(1)
	b.record(Change{Record: r, New: &a, Kind: New})
}
