package silences

import (
	"iter"

	"tocsin/fsm"
	"tocsin/fsm/model"
)

// View is an immutable snapshot of the silences and timed records that are in effect on this
// node. It combines the three sources below. If several of them have the same silence, the latest
// change wins.
type View struct {
	// State is the replicated state.
	State *fsm.View
	// Offline holds the changes that were made without a quorum.
	Offline *model.OfflineChanges
	// Inherited holds data that is in effect on this node, but has not been imported into the
	// cluster yet. It may be nil.
	Inherited *model.Inherited
}

// Silence returns the silence with the given ID.
func (v View) Silence(id string) (*model.Silence, bool) {
	latest, _ := v.State.Silence(id)
	for _, silences := range v.unreplicated() {
		if s := silences[id]; s != nil && (latest == nil || latest.UpdatedAt < s.UpdatedAt) {
			latest = s
		}
	}
	return latest, latest != nil
}

// unreplicated returns the silences that the replicated state may lack. There is one map per
// source, keyed by silence ID.
func (v View) unreplicated() []map[string]*model.Silence {
	var sources []map[string]*model.Silence
	if len(v.Offline.Silences) > 0 {
		sources = append(sources, v.Offline.Silences)
	}
	if v.Inherited != nil {
		sources = append(sources, v.Inherited.Silences)
	}
	return sources
}

// Silences implements silence.View.
func (v View) Silences() iter.Seq[*model.Silence] {
	sources := v.unreplicated()
	if len(sources) == 0 {
		return v.State.Silences()
	}
	return func(yield func(*model.Silence) bool) {
		seen := make(map[string]bool)
		yieldOnce := func(id string) bool {
			if seen[id] {
				return true
			}
			seen[id] = true
			s, _ := v.Silence(id)
			return yield(s)
		}
		for s := range v.State.Silences() {
			if !yieldOnce(s.ID) {
				return
			}
		}
		for _, silences := range sources {
			for id := range silences {
				if !yieldOnce(id) {
					return
				}
			}
		}
	}
}

// SilenceLog implements silence.View. It returns nil while there are unreplicated silences, because
// the log covers only the replicated state.
func (v View) SilenceLog() *model.SilenceLog {
	if len(v.unreplicated()) > 0 {
		return nil
	}
	return v.State.SilenceLog()
}

// SilenceRev implements silence.View.
func (v View) SilenceRev() uint64 { return v.combinedRev(v.State.SilenceRev()) }

// RecordRev implements ack.RecordView.
func (v View) RecordRev() uint64 { return v.combinedRev(v.State.RecordRev()) }

// combinedRev returns a revision that changes whenever one of the sources does.
func (v View) combinedRev(stateRev uint64) uint64 {
	const (
		offlineBits  = 20
		inheritedBit = 1 << 63
	)
	rev, localRev := stateRev<<offlineBits, v.Offline.Rev
	if v.Inherited != nil {
		rev |= inheritedBit
		localRev += v.Inherited.Rev
	}
	return rev | localRev&(1<<offlineBits-1)
}

// Records implements ack.RecordView.
func (v View) Records(kind model.RecordKind) iter.Seq[model.Record] {
	return func(yield func(model.Record) bool) {
		for r := range v.State.Records(kind) {
			if _, changed := v.Offline.Records[r.Name]; !changed && !yield(r) {
				return
			}
		}
		for _, r := range v.Offline.Records {
			if r.Kind == kind && !yield(r) {
				return
			}
		}
		if v.Inherited == nil {
			return
		}
		for _, r := range v.Inherited.Records {
			if _, imported := v.State.Record(r.Kind, r.Name); r.Kind == kind && !imported && !yield(r) {
				return
			}
		}
	}
}
