package alert

import (
	"cmp"
	"slices"
	"time"
)

// Put takes in alerts that were posted to this node at now, in their order. An
// update is newer than all that was heard from other nodes before; against other
// posts its UpdatedAt decides, so a request that was overtaken by a later one
// does not undo it. One that came well before now, by its UpdatedAt, has lain
// somewhere, and is no newer than what other nodes have heard since: it is taken as
// by Merge. An alert without a hash gets its hash and fingerprint here.
// The store keeps copies; batch may be reused.
func (s *Store) Put(now time.Time, batch []Alert) PutResult {
	return s.apply(now, batch, Posted)
}

// Merge takes in alerts as another node, or this one before a restart, had
// them. Their UpdatedAt decides what is newer, and where two are equal their
// content, so that the order in which nodes hear of states does not matter.
func (s *Store) Merge(now time.Time, batch []Alert) PutResult {
	return s.apply(now, batch, Merged)
}

// Raise is Put for an alert that this node has made itself. It is always the newest, also if
// the clock went back, and no limit drops it.
func (s *Store) Raise(now time.Time, a Alert) PutResult { return s.apply(now, []Alert{a}, Raised) }

// intake is one batch on its way into the store.
type intake struct {
	now  int64
	from Origin
	res  PutResult
	// told is for the subscribers; nil if there are none.
	told *[]Change
}

func (s *Store) apply(now time.Time, batch []Alert, from Origin) PutResult {
	subs := s.subs.list()
	b := intake{now: now.UnixNano(), from: from, told: s.subs.room(subs)}
	for i := range batch {
		if i%ahead == 0 {
			prefetchSlots(min(ahead, len(batch)-i), func(j int) (*index, uint64) {
				return s.shard(batch[i+j].Hash), uint64(batch[i+j].Hash)
			})
		}
		in := &batch[i]
		if in.Hash == 0 && in.Fingerprint == 0 {
			in.Hash, in.Fingerprint = in.Labels.Hash(), in.Labels.Fingerprint()
		}
		s.applyOne(in, &b)
		if i == 1 && len(b.res.Changes) == 2 { // it looks as if all are changes
			b.res.Changes = slices.Grow(b.res.Changes, len(batch)-2)
		}
	}
	s.metrics.count(b.res)
	s.subs.tell(subs, b.told, from)
	return b.res
}

func (s *Store) applyOne(in *Alert, b *intake) {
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
	upd := r.next(old, in, b)
	if unconfirmed && r.arrived != 0 {
		b.res.Confirmed = append(b.res.Confirmed, r)
	}
	kind := kindOf(old, upd, b.now)
	if kind == Refreshed && upd == old {
		b.res.Refreshed++
		return
	}
	if !s.admit(r, old, upd, b) {
		return
	}
	r.alert.Store(upd)
	b.note(Change{Record: r, Old: old, New: upd, Kind: kind}, s.opts.TellRefreshed)
}

// admit reports whether the limits have room for r's change from old to upd, and records the drop
// if they do not.
func (s *Store) admit(r *Record, old, upd *Alert, b *intake) bool {
	team, ok := s.quotas.move(r, old, upd, b.now, b.from)
	if ok {
		return true
	}
	b.res.Limited++
	b.res.Dropped = append(b.res.Dropped, Drop{Labels: upd.Labels, Team: team})
	if team == "" {
		s.metrics.limit(upd)
	}
	return false
}

// note puts a change where it is wanted.
func (b *intake) note(c Change, refreshed bool) {
	if b.told != nil {
		*b.told = append(*b.told, c)
	}
	if c.Kind == Refreshed {
		b.res.Refreshed++
		if !refreshed {
			return
		}
	}
	b.res.Changes = append(b.res.Changes, c)
}

// insert adds a record. The caller has the shard's lock.
func (s *Store) insert(in *Alert, b *intake) {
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
	b.note(Change{Record: r, New: &a, Kind: New}, s.opts.TellRefreshed)
}

// next says what becomes of old, the alert in the record, when in arrives. It is
// old itself if nothing changes.
func (r *Record) next(old, in *Alert, b *intake) *Alert {
	if in.IsMarker() && !old.IsMarker() {
		return new(*in)
	}
	if b.from == Raised {
		r.arrived = min(r.arrived, in.UpdatedAt)
	}
	if b.from != Merged && b.now-in.UpdatedAt < int64(LateThreshold) {
		return r.post(old, in)
	}
	return merged(old, in)
}

// LateThreshold is how long an update that was posted may lie before it is read, and not count
// as late.
const LateThreshold = time.Second

// post is the rule of Put.
func (r *Record) post(old, in *Alert) *Alert {
	if overtaken := in.UpdatedAt < r.arrived; overtaken {
		if !overlaps(old, in) {
			return old
		}
		return keep(old, mergePosts(in, old, r.arrived))
	}
	r.arrived = in.UpdatedAt
	if old.UpdatedAt >= in.UpdatedAt && sameState(old, in) {
		return old
	}
	upd := *in
	if overlaps(old, in) {
		upd = mergePosts(old, in, in.UpdatedAt)
	}
	upd.UpdatedAt = max(in.UpdatedAt, old.UpdatedAt+1)
	upd.Labels, upd.keptUntil = old.Labels, 0
	return &upd
}

// merged returns the alert after Merge has taken in another node's version of it.
func merged(old, in *Alert) *Alert {
	switch {
	case in.UpdatedAt == old.UpdatedAt:
		return keep(old, mergeEqual(old, in))
	case in.UpdatedAt < old.UpdatedAt && overlaps(old, in):
		return keep(old, mergeStates(in, old))
	case in.UpdatedAt < old.UpdatedAt:
		return old
	}
	upd := *in
	if overlaps(old, in) {
		upd = mergeStates(old, in)
	}
	upd.Labels, upd.keptUntil = old.Labels, 0
	if start, ok := old.restoredAt(); ok && upd.UpdatedAt < start {
		upd = Restore(upd, Time(start), false)
	}
	return &upd
}

// keep returns old if upd is the same.
func keep(old *Alert, upd Alert) *Alert {
	if sameState(old, &upd) {
		return old
	}
	upd.Labels = old.Labels
	return &upd
}

// grace is how close to its end an alert counts as resolved when an update moves the end.
// A group may drop an alert the moment it ends; an update that was checked just before
// that and stored just after must not count as the refresh of an alert that no group has
// any more. Prometheus refreshes minutes ahead.
const grace = 15 * time.Second

func kindOf(old, upd *Alert, now int64) ChangeKind {
	over := upd.resolvedAt(now)
	revived := old.EndsAt != upd.EndsAt && old.EndsAt != 0 && old.EndsAt <= now+int64(grace)
	switch {
	case over && !old.resolvedAt(now):
		return Resolved
	case !over && revived || !sameContent(old, upd):
		return Changed
	default:
		return Refreshed
	}
}

// overlaps reports whether the times of in reach strictly into those of old.
// Only then are the two one occurrence of the alert.
func overlaps(old, in *Alert) bool {
	return old.StartsAt < in.EndsAt && in.EndsAt < old.EndsAt ||
		old.StartsAt < in.StartsAt && in.StartsAt < old.EndsAt
}

// mergePosts is the alert that results from newer after older, as Alertmanager
// merges them. The newer is the base. It starts when the first of them started.
// Its end is its own, except that a later end counts where both are resolved,
// or where the newer still fires and the later end was given by the source and
// not derived from a timeout. Whether they are resolved is judged at the
// arrival of the newer one. Unlike in Alertmanager, a sender whose clock is ahead
// can end an alert; see endsSoon.
func mergePosts(older, newer *Alert, arrival int64) Alert {
	res := mergeStates(older, newer)
	if older.EndsAt <= newer.EndsAt {
		return res
	}
	over := newer.resolvedAt(arrival)
	if over && older.resolvedAt(arrival) || !over && !older.Timeout && !endsSoon(older, newer, arrival) {
		res.EndsAt = older.EndsAt
	}
	return res
}

// endsSoon reports whether newer is meant to resolve older although its end has not come yet:
// the end is no further away than a sender's clock may be ahead, and it takes more than three
// quarters off the time that older has left, which a delayed refresh does not.
func endsSoon(older, newer *Alert, arrival int64) bool {
	left := newer.EndsAt - arrival
	return !newer.Timeout && left <= int64(maxSkew) && left < (older.EndsAt-arrival)/4
}

// mergeStates is the alert that results where another node's newer state meets
// an older one of the same occurrence: the newer, from when the first of them
// started. Its end is what its node made of all that came before there, so the
// end of the older does not count; with clocks apart nobody could say which of
// the two was resolved when.
func mergeStates(older, newer *Alert) Alert {
	res := *newer
	res.StartsAt = min(older.StartsAt, newer.StartsAt)
	return res
}

// mergeEqual joins two states with the same UpdatedAt: the result is the same
// whichever is first, and joining again changes nothing. The later end counts,
// so in doubt the alert fires.
func mergeEqual(a, b *Alert) Alert {
	if compareContent(a, b) > 0 {
		a, b = b, a
	}
	res := *a
	res.StartsAt = min(a.StartsAt, b.StartsAt)
	res.EndsAt = max(a.EndsAt, b.EndsAt)
	res.keptUntil = max(a.keptUntil, b.keptUntil)
	return res
}

func compareContent(a, b *Alert) int {
	return cmp.Or(
		compareBool(a.Timeout, b.Timeout),
		cmp.Compare(a.Annotations.Len(), b.Annotations.Len()),
		slices.CompareFunc(a.Annotations.list, b.Annotations.list, CompareLabels),
		cmp.Compare(a.GeneratorURL, b.GeneratorURL),
	)
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	default:
		return 1
	}
}

// sameContent reports whether a and b differ in their ends and times of update
// at most.
func sameContent(a, b *Alert) bool {
	return a.StartsAt == b.StartsAt &&
		a.GeneratorURL == b.GeneratorURL &&
		a.Annotations.Equal(b.Annotations)
}

// sameState reports whether a and b differ in their time of update at most.
func sameState(a, b *Alert) bool {
	return a.EndsAt == b.EndsAt && a.Timeout == b.Timeout && sameContent(a, b)
}
