package app

import (
	"iter"
	"sync/atomic"

	"tocsin/cluster/offline"
	"tocsin/dispatcher/ack"
	"tocsin/dispatcher/silence"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// silenceView is the silences that count on this node: those of the state, and those that the
// cluster does not have yet, because they were made without a quorum or left by an
// Alertmanager. Of one silence the latest change counts.
type silenceView struct {
	*fsm.View
	writes *offline.Changes
	in     *model.Inherited
}

func (n *Node) silenceView() silenceView {
	return silenceView{n.machine.View(), n.cluster.Offline.Writes.Changes(), n.inherited.Load()}
}

// sharedSilenceView is silenceView for the Silencer, which asks for every alert. It allocates
// only when the view has changed.
func (n *Node) sharedSilenceView() func() silence.View {
	var last atomic.Pointer[silenceView]
	return func() silence.View {
		shared := last.Load()
		if v := n.silenceView(); shared == nil || *shared != v {
			shared = new(v)
			last.Store(shared)
		}
		return shared
	}
}

// Silence is the silence of that ID.
func (v silenceView) Silence(id string) (*model.Silence, bool) {
	latest, _ := v.View.Silence(id)
	for _, of := range v.extra() {
		if s := of[id]; s != nil && (latest == nil || latest.UpdatedAt < s.UpdatedAt) {
			latest = s
		}
	}
	return latest, latest != nil
}

// extra are the silences that the state may lack.
func (v silenceView) extra() []map[string]*model.Silence {
	var out []map[string]*model.Silence
	if len(v.writes.Silences) > 0 {
		out = append(out, v.writes.Silences)
	}
	if v.in != nil {
		out = append(out, v.in.Silences)
	}
	return out
}

// Silences implements silence.View.
func (v silenceView) Silences() iter.Seq[*model.Silence] {
	extra := v.extra()
	if len(extra) == 0 {
		return v.View.Silences()
	}
	return func(yield func(*model.Silence) bool) {
		seen := make(map[string]bool)
		once := func(id string) bool {
			if seen[id] {
				return true
			}
			seen[id] = true
			s, _ := v.Silence(id)
			return yield(s)
		}
		for s := range v.View.Silences() {
			if !once(s.ID) {
				return
			}
		}
		for _, of := range extra {
			for id := range of {
				if !once(id) {
					return
				}
			}
		}
	}
}

// SilenceLog implements silence.View. The state's log does not cover the extra silences.
func (v silenceView) SilenceLog() *model.SilenceLog {
	if len(v.extra()) > 0 {
		return nil
	}
	return v.View.SilenceLog()
}

const withInherited = 1 << 63

// withWrites is the revision of a state with changes beside it: each change of either gives
// another one.
func withWrites(state uint64, writes *offline.Changes) uint64 {
	const bits = 20
	return state<<bits | writes.Rev&(1<<bits-1)
}

// SilenceRev implements silence.View.
func (v silenceView) SilenceRev() uint64 {
	rev := withWrites(v.View.SilenceRev(), v.writes)
	if v.in != nil {
		rev |= withInherited
	}
	return rev
}

// ackView is the acknowledgements that count on this node.
type ackView struct {
	*fsm.View
	writes *offline.Changes
	in     *model.Inherited
}

func (n *Node) ackView() ack.RecordView {
	return ackView{n.machine.View(), n.cluster.Offline.Writes.Changes(), n.inherited.Load()}
}

// RecordRev implements ack.RecordView.
func (v ackView) RecordRev() uint64 {
	rev := withWrites(v.View.RecordRev(), v.writes)
	if v.in != nil {
		rev |= withInherited
	}
	return rev
}

// Records implements ack.RecordView.
func (v ackView) Records(kind model.RecordKind) iter.Seq[model.Record] {
	return func(yield func(model.Record) bool) {
		for r := range v.View.Records(kind) {
			if _, changed := v.writes.Acks[r.Name]; !changed && !yield(r) {
				return
			}
		}
		for _, r := range v.writes.Acks {
			if r.Kind == kind && r.Body != nil && !yield(r) {
				return
			}
		}
		if v.in == nil {
			return
		}
		for _, r := range v.in.Acks {
			if _, imported := v.Record(r.Kind, r.Name); r.Kind == kind && !imported && !yield(r) {
				return
			}
		}
	}
}
