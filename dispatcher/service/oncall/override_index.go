package oncall

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"tocsin/dispatcher/policy/ack"
	"tocsin/fsm/model"
)

// maxClockError is how far the clocks of two nodes can differ without being corrected.
const maxClockError = 10 * time.Second

// OverrideIndex finds the overrides in the latest view. It includes ended overrides, which are kept
// for the retention period. Results are sorted newest first, and must not be modified. It is safe
// for concurrent use.
type OverrideIndex struct {
	view   func() ack.RecordView
	now    func() time.Time
	logger *slog.Logger

	mu         sync.Mutex // guards the fields below
	rev        uint64
	all        []*model.Override
	byRotation map[string][]*model.Override
	// seenEnds holds, by ID, when this node saw the end of an override that is dated in the future.
	seenEnds map[string]model.Millis
	// builtAt and builtMono are the time of the last decoding, on the wall and the monotonic clock.
	builtAt, builtMono time.Time
}

// NewOverrideIndex returns an OverrideIndex. It calls view and now on every query, so they must be
// cheap.
func NewOverrideIndex(view func() ack.RecordView, now func() time.Time, logger *slog.Logger) *OverrideIndex {
	return &OverrideIndex{view: view, now: now, logger: logger}
}

// Of returns the overrides of a rotation.
func (ix *OverrideIndex) Of(rotation string) []*model.Override {
	_, byRotation := ix.current()
	return byRotation[rotation]
}

// All returns the overrides of all rotations, including rotations that no longer exist.
func (ix *OverrideIndex) All() []*model.Override {
	all, _ := ix.current()
	return all
}

// current returns the overrides of the latest view, and decodes them again if a record has changed
// or the clock has jumped.
func (ix *OverrideIndex) current() (all []*model.Override, byRotation map[string][]*model.Override) {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	v, now := ix.view(), ix.now()
	if len(ix.all) > 0 && (now.Sub(ix.builtAt)-time.Since(ix.builtMono)).Abs() > maxClockError {
		ix.seenEnds = nil // they were read from a wrong clock
	} else if v.RecordRev() == ix.rev {
		return ix.all, ix.byRotation
	}
	seenEnds := make(map[string]model.Millis)
	for r := range v.Records(model.RecordOverride) {
		o, err := model.OverrideOf(r)
		if err != nil {
			ix.logger.Error("Failed to decode override; ignoring it", "id", r.Name, "err", err)
			continue
		}
		// A node whose clock is ahead records an end in the future. The override would be in effect
		// until then, although it is not listed and cannot be ended again.
		if o.EndedBy != "" && r.Stamp != 0 {
			o.Until = min(o.Until, r.Stamp)
		}
		// The leader's clock can be ahead as well, as long as only two nodes compare their clocks. An
		// end that is nearly right is kept, so that all nodes agree on the start of the next shift.
		if seen, ok := ix.seenEnds[o.ID]; ok && seen < o.Until {
			o.Until = seen
			seenEnds[o.ID] = seen
		} else if o.EndedBy != "" && o.Until > model.MillisOf(now.Add(maxClockError)) {
			o.Until = model.MillisOf(now)
			seenEnds[o.ID] = model.MillisOf(now)
		}
		all = append(all, o)
	}
	slices.SortFunc(all, func(x, y *model.Override) int { return cmp.Or(cmp.Compare(y.At, x.At), cmp.Compare(x.ID, y.ID)) })
	byRotation = make(map[string][]*model.Override)
	for _, o := range all {
		byRotation[o.Rotation] = append(byRotation[o.Rotation], o)
	}
	ix.rev = v.RecordRev()
	ix.all = all
	ix.byRotation = byRotation
	ix.seenEnds = seenEnds
	ix.builtAt = now
	ix.builtMono = time.Now()
	return all, byRotation
}
