package silence

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
)

// snapshot holds the compiled silences of one view. It is immutable. It consists of layers, so that
// changing one silence among thousands requires re-indexing only a few.
type snapshot struct {
	rev uint64
	log *model.SilenceLog
	// rewinds counts how often the revisions of silences went backwards, as they do when a backup
	// is restored. Each rewind invalidates the cache.
	rewinds uint64
	// maxRev is the highest revision of a silence, and count is the number of silences.
	maxRev uint64
	count  int
	// removedRev is the revision of the last snapshot in which a silence was removed.
	removedRev uint64
	// layers is ordered from the oldest and largest to the newest. A silence shadows silences with
	// the same ID in older layers.
	layers []layer
}

// layer is an immutable, indexed set of silences.
type layer struct {
	byID  map[string]*compiled
	index *match.Index[*compiled]
	// maxRev is the highest revision in the layer.
	maxRev uint64
}

// layerRatio is the minimum ratio between the sizes of two consecutive layers. With this ratio,
// 30,000 silences need at most four layers, and a change re-indexes about 50 silences on average.
const layerRatio = 32

func newSnapshot() *snapshot { return &snapshot{} }

// get returns the silence with this ID, or nil.
func (snap *snapshot) get(id string) *compiled {
	for _, layer := range slices.Backward(snap.layers) {
		if c := layer.byID[id]; c != nil {
			return c
		}
	}
	return nil
}

// next returns the snapshot of v, and compiles only the silences that have changed. If inLog is
// set, the silence log covers all changes, and loggedChanges lists the changed silences. Otherwise
// all silences are compared. A silence that does not compile mutes nothing, and is named in the
// error.
func (snap *snapshot) next(v View, loggedChanges []*model.Silence, inLog bool) (*snapshot, error) {
	candidates := slices.Values(loggedChanges)
	if !inLog {
		candidates = v.Silences()
	}
	changed := make(map[string]*compiled)
	var errs error
	seen := 0
	added := 0
	rewound := v.SilenceRev() < snap.rev
	for s := range candidates {
		seen++
		c := snap.get(s.ID)
		// A silence that is still being imported has no revision, so only its time shows a change.
		if c != nil && c.silence.Rev == s.Rev && c.silence.UpdatedAt == s.UpdatedAt {
			continue
		}
		if c == nil {
			added++
		}
		rewound = rewound || s.Rev <= snap.maxRev
		fresh, err := compile(s)
		errs = errors.Join(errs, err)
		changed[s.ID] = fresh
	}
	n := &snapshot{rev: v.SilenceRev(), log: v.SilenceLog(), rewinds: snap.rewinds, removedRev: snap.removedRev, count: snap.count + added}
	if rewound {
		n.rewinds++
	}
	older := snap.layers
	if anyRemoved := !inLog && seen != n.count; anyRemoved {
		for s := range v.Silences() {
			changed[s.ID] = cmp.Or(changed[s.ID], snap.get(s.ID))
		}
		older = nil
		n.count = seen
		n.removedRev = n.rev
	}
	n.layers = addLayer(older, changed)
	for _, layer := range n.layers {
		n.maxRev = max(n.maxRev, layer.maxRev)
	}
	return n, errs
}

// addLayer returns the layers plus a new one with the silences in byID. Older layers that are less
// than layerRatio times its size are merged into the new layer. addLayer takes ownership of byID,
// and does not modify the slice.
func addLayer(layers []layer, byID map[string]*compiled) []layer {
	if len(byID) == 0 {
		return layers
	}
	n := len(layers)
	for ; n > 0 && len(layers[n-1].byID) < layerRatio*len(byID); n-- {
		merged := maps.Clone(layers[n-1].byID)
		maps.Copy(merged, byID)
		byID = merged
	}
	var maxRev uint64
	entries := make([]match.Entry[*compiled], 0, len(byID))
	for _, c := range byID {
		maxRev = max(maxRev, c.silence.Rev)
		for _, set := range c.sets {
			entries = append(entries, match.Entry[*compiled]{Set: set, Item: c})
		}
	}
	return append(layers[:n:n], layer{byID, match.NewIndex(entries), maxRev})
}

// mayMatch reports whether the index may have a candidate for the labels.
func (snap *snapshot) mayMatch(ls alert.Labels) bool {
	return slices.ContainsFunc(snap.layers, func(x layer) bool { return x.index.MayHaveCandidates(ls) })
}

// matching returns the silences that match the labels and have not expired at t, sorted by ID. It
// also returns the number of silences that it scanned.
func (snap *snapshot) matching(ls alert.Labels, t model.Millis) (found []*compiled, scanned int) {
	candidates := make([]*compiled, 0, 16)
	for _, layer := range snap.layers {
		candidates = layer.index.AppendCandidates(candidates, ls)
	}
	return snap.filter(candidates, ls, t)
}

// isUnaffected reports whether a cache entry from an older snapshot is still valid. It reads only
// the layers that have changed. There must have been no rewind since that snapshot.
func (snap *snapshot) isUnaffected(cached cacheEntry, ls alert.Labels) bool {
	replaced := func(x layer) bool {
		return slices.ContainsFunc(cached.found, func(c *compiled) bool { return x.byID[c.silence.ID] != nil })
	}
	return cached.rev >= snap.removedRev && !slices.ContainsFunc(snap.layers, func(x layer) bool {
		return x.maxRev > cached.maxRev && (x.index.MayHaveCandidates(ls) || replaced(x))
	})
}

// matchingSince is like matching, but reuses the result from an older snapshot, and searches only
// for silences with a revision above that snapshot's maxRev. There must have been no rewind since.
func (snap *snapshot) matchingSince(previous []*compiled, maxRev uint64, ls alert.Labels, t model.Millis) (found []*compiled, scanned int) {
	candidates := make([]*compiled, 0, 16)
	for _, layer := range snap.layers {
		if layer.maxRev > maxRev {
			candidates = layer.index.AppendCandidates(candidates, ls)
		}
	}
	candidates = slices.DeleteFunc(candidates, func(c *compiled) bool { return c.silence.Rev <= maxRev })
	return snap.filter(append(candidates, previous...), ls, t)
}

// filter returns the candidates that match the labels, sorted by ID and without duplicates. It
// skips silences that have been replaced by a newer version, or have expired at t.
func (snap *snapshot) filter(candidates []*compiled, ls alert.Labels, t model.Millis) (found []*compiled, scanned int) {
	for _, c := range candidates {
		if snap.get(c.silence.ID) != c || c.silence.State(t) == model.SilenceExpired {
			continue
		}
		scanned++
		if c.match(ls) {
			found = append(found, c)
		}
	}
	slices.SortFunc(found, func(a, b *compiled) int { return cmp.Compare(a.silence.ID, b.silence.ID) })
	return slices.Compact(found), scanned
}

// activeIDs returns the IDs of the silences that are active at t.
func activeIDs(cs []*compiled, t model.Millis) []string {
	var ids []string
	for _, c := range cs {
		if c.silence.State(t) == model.SilenceActive {
			ids = append(ids, c.silence.ID)
		}
	}
	return ids
}
