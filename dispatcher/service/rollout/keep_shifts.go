package rollout

import (
	"bytes"
	"maps"
	"slices"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/rotation"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// KeepShifts returns the commands that keep whoever is on call until the end of the shift, if v edits a rotation; see
// [rotation.Keep]. They must be in the same Raft log entry as v, so that no node sees v without them.
func (m *Manager) KeepShifts(v *model.ConfigVersion) (cmds []command.Command) {
	view := m.opts.Machine.View()
	active := view.Config()
	if active == nil || bytes.Equal(active.Tocsin, v.Tocsin) {
		return nil
	}
	overrides := make(map[string][]*model.Override)
	for r := range view.Records(model.RecordOverride) {
		if o, err := model.OverrideOf(r); err == nil { // the index of the overrides logs the error
			overrides[o.Rotation] = append(overrides[o.Rotation], o)
		}
	}
	old, next := config.Rotations(active.Tocsin), config.Rotations(v.Tocsin)
	for _, name := range slices.Sorted(maps.Keys(next)) {
		edit := rotation.Edit{Name: name, Old: old[name], New: next[name], Rev: active.Rev + 1}
		for _, o := range rotation.Keep(edit, overrides[name], m.opts.Cluster.Now()) {
			r := o.Record()
			cmds = append(cmds, command.PutRecord{Record: r.Kind, Name: r.Name, BaseRev: model.AnyRev, Body: r.Body})
		}
	}
	return cmds
}
