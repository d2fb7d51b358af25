package silence

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
)

// library is all silences of one view, compiled. Immutable. It consists of layers, so
// that one change among thousands of silences indexes only a few of them again.
type library struct {
	rev uint64
	log *model.SilenceLog
	// age counts the times at which the revisions of silences went backwards,
	// as after a restored backup; what was remembered before is void then.
	age uint64
	// top is the largest revision of a silence, count how many there are.
	top   uint64
	count int
	// removed is the last rev at which a silence was gone.
	removed uint64
	// layers are ordered from the oldest, which is the largest, to the newest. A silence replaces
	// those with its ID in older layers.
	layers []layer
}

// layer is some silences with their index. Immutable.
type layer struct {
	byID  map[string]*compiled
	index *match.Index[*compiled]
	// top is their largest revision.
	top uint64
}

// layerRatio is how many times larger a layer is than the next, at least. So 30,000 silences are
// in four layers at most, and a change indexes about 50 of them on average.
const layerRatio = 32

func newLibrary() *library { return &library{} }

// get is the silence with this ID, as it is in this library; nil if none.
func (l *library) get(id string) *compiled {
	for _, layer := range slices.Backward(l.layers) {
		if c := layer.byID[id]; c != nil {
			return c
		}
	}
	return nil
}

// next compiles what changed in v since l. If logged is set, that is only the written silences.
// Silences that do not compile mute nothing; the error names them.
func (l *library) next(v View, written []*model.Silence, logged bool) (*library, error) {
	candidates := slices.Values(written)
	if !logged {
		candidates = v.Silences()
	}
	changed := make(map[string]*compiled)
	var bad error
	seen, added, rewound := 0, 0, v.SilenceRev() < l.rev
	for s := range candidates {
		seen++
		c := l.get(s.ID)
		if c != nil && c.Rev == s.Rev {
			continue
		}
		if c == nil {
			added++
		}
		rewound = rewound || s.Rev <= l.top
		fresh, err := compile(s)
		bad = errors.Join(bad, err)
		changed[s.ID] = fresh
	}
	n := &library{rev: v.SilenceRev(), log: v.SilenceLog(), age: l.age, removed: l.removed, count: l.count + added}
	if rewound {
		n.age++
	}
	older := l.layers
	if gone := !logged && seen != n.count; gone {
		for s := range v.Silences() {
			changed[s.ID] = cmp.Or(changed[s.ID], l.get(s.ID))
		}
		older, n.count, n.removed = nil, seen, n.rev
	}
	n.layers = addLayer(older, changed)
	for _, layer := range n.layers {
		n.top = max(n.top, layer.top)
	}
	return n, bad
}

// addLayer returns the layers with a new one of the silences in byID, into which it merges the
// layers that are not much larger. It takes over byID, and does not change layers.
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
	var top uint64
	entries := make([]match.Entry[*compiled], 0, len(byID))
	for _, c := range byID {
		top = max(top, c.Rev)
		for _, set := range c.sets {
			entries = append(entries, match.Entry[*compiled]{Set: set, Item: c})
		}
	}
	return append(layers[:n:n], layer{byID, match.NewIndex(entries), top})
}

// touches reports whether a silence could match the labels.
func (l *library) touches(ls alert.Labels) bool {
	return slices.ContainsFunc(l.layers, func(x layer) bool { return x.index.HasCandidates(ls) })
}

// matching are all silences that match the labels and have not expired at t,
// ascending by ID, and how many were looked at for that.
func (l *library) matching(ls alert.Labels, t model.Millis) (found []*compiled, held int) {
	cands := make([]*compiled, 0, 16)
	for _, layer := range l.layers {
		cands = layer.index.AppendCandidates(cands, ls)
	}
	return l.sorted(cands, ls, t)
}

// unaffected reports whether what was found for the labels in an older library of the same age
// still holds. It reads only the layers that have changed since.
func (l *library) unaffected(was memo, ls alert.Labels) bool {
	replaced := func(x layer) bool {
		return slices.ContainsFunc(was.found, func(c *compiled) bool { return x.byID[c.ID] != nil })
	}
	return was.rev >= l.removed && !slices.ContainsFunc(l.layers, func(x layer) bool {
		return x.top > was.top && (x.index.HasCandidates(ls) || replaced(x))
	})
}

// since is what matching becomes after l replaced an older library of the same
// age, whose largest revision was top and which found old.
func (l *library) since(old []*compiled, top uint64, ls alert.Labels, t model.Millis) (found []*compiled, held int) {
	cands := make([]*compiled, 0, 16)
	for _, layer := range l.layers {
		if layer.top > top {
			cands = layer.index.AppendCandidates(cands, ls)
		}
	}
	cands = slices.DeleteFunc(cands, func(c *compiled) bool { return c.Rev <= top })
	return l.sorted(append(cands, old...), ls, t)
}

// sorted are those of the candidates that are current, have not expired at t, and
// match, ascending by ID, without repeats.
func (l *library) sorted(cands []*compiled, ls alert.Labels, t model.Millis) (found []*compiled, held int) {
	for _, c := range cands {
		if l.get(c.ID) != c || c.State(t) == model.SilenceExpired {
			continue
		}
		held++
		if c.match(ls) {
			found = append(found, c)
		}
	}
	slices.SortFunc(found, func(a, b *compiled) int { return cmp.Compare(a.ID, b.ID) })
	return slices.Compact(found), held
}

// active are the IDs of those that are active at t.
func active(cs []*compiled, t model.Millis) []string {
	var ids []string
	for _, c := range cs {
		if c.State(t) == model.SilenceActive {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// compiled is a silence with its matchers compiled. Immutable.
type compiled struct {
	*model.Silence
	sets []match.Set
}

// compile never fails altogether: a silence whose matchers do not compile, which
// Validate lets nobody make, matches nothing.
func compile(s *model.Silence) (*compiled, error) {
	c := &compiled{Silence: s}
	var sets []match.Set
	var work match.Work
	for _, set := range s.MatcherSets {
		ms := make([]*labels.Matcher, 0, len(set))
		for _, m := range set {
			lm, err := matcherOf(m, &work)
			if err != nil {
				return c, fmt.Errorf("compile silence %s: %w", s.ID, err)
			}
			ms = append(ms, lm)
		}
		sets = append(sets, match.NewSet(ms))
	}
	c.sets = sets
	return c, nil
}

func matcherOf(m model.Matcher, work *match.Work) (*labels.Matcher, error) {
	if m.Type == model.MatchRegexp || m.Type == model.MatchNotRegexp {
		if err := work.Add(m.Value); err != nil {
			return nil, err
		}
	}
	return labels.NewMatcher(match.UpstreamType(m.Type), m.Name, m.Value)
}

// match reports whether any of the sets matches.
func (c *compiled) match(ls alert.Labels) bool {
	return slices.ContainsFunc(c.sets, func(s match.Set) bool { return s.Match(ls) })
}

// memory remembers which silences match which alert. It is bounded: each shard
// keeps what was asked for lately and, before that, one generation more.
type memory [shards]struct {
	mu       sync.Mutex
	cur, old map[model.AlertHash]memo
}

const (
	shards = 32
	// perShard times shards times two is how many alerts are remembered at
	// most: a million.
	perShard = 16384
)

// memo is what was found for one alert, in the library of that age and top. What
// had expired at the time at is not in it.
type memo struct {
	age, rev, top uint64
	at            model.Millis
	found         []*compiled
}

func (m *memory) get(h model.AlertHash) (memo, bool) {
	s := &m[h%shards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if v, ok := s.cur[h]; ok {
		return v, true
	}
	v, ok := s.old[h]
	return v, ok
}

func (m *memory) put(h model.AlertHash, v memo) {
	s := &m[h%shards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.cur) >= perShard {
		s.old, s.cur = s.cur, nil
	}
	if s.cur == nil {
		s.cur = make(map[model.AlertHash]memo)
	}
	s.cur[h] = v
}

// Matcher returns what reports whether a silence matches an alert with these labels,
// whatever its times are.
func Matcher(s *model.Silence) (func(alert.Labels) bool, error) {
	c, err := compile(s)
	return c.match, err
}
