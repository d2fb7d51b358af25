package rollout

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// reloadAtStart reloads the files if they were changed before the node started, because containers
// and configuration management restart a service instead of reloading it. atStart holds the files
// as they were at startup, and is nil if they could not be read.
//
// Until ctx is canceled, it waits for a quorum, and for the members whose files must be compared
// with this node's. It gives up if the files change in the meantime: that edit may be incomplete,
// and needs a reload of its own.
func (m *Manager) reloadAtStart(ctx context.Context, atStart *model.ConfigVersion) {
	ctx = context.WithValue(ctx, atStartKey{}, true)
	for m.hasPendingChange(atStart) {
		if m.isDecidable(ctx, atStart) {
			if !m.hasPendingChange(atStart) { // catching up may have brought a newer version
				return
			}
			if err := m.Reload(ctx, model.Actor{Name: model.ActorLocal}); !model.IsTemporary(err) { // Reload logs the outcome
				return
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(retryInterval):
		}
	}
}

// isDecidable reports whether this node has caught up with the leader, and whether enough members
// respond to accept or refuse onDisk. onDisk is nil if the files cannot be read.
func (m *Manager) isDecidable(ctx context.Context, onDisk *model.ConfigVersion) bool {
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	if m.opts.Proposer.CatchUp(ctx) != nil {
		return false
	}
	if onDisk == nil {
		return true
	}
	_, err := m.merge(ctx, m.active(), onDisk)
	return !errors.Is(err, errUndecided)
}

// hasPendingChange reports whether a reload at startup is needed. It is if the files are the same as
// at startup, and hold a change to apply or to report. A missing file or an old one needs no reload:
// a member may run that way, so it must not show up as a failed reload.
func (m *Manager) hasPendingChange(atStart *model.ConfigVersion) bool {
	active := m.active()
	if active == nil {
		return false
	}
	onDisk, err := m.opts.Files.Bundle()
	if err != nil {
		return atStart == nil && !errors.Is(err, fs.ErrNotExist)
	}
	if atStart == nil || onDisk.Sum() != atStart.Sum() {
		return false
	}
	return slices.ContainsFunc(split(m.opts.Files, active, onDisk), func(f localFile) bool {
		state := m.files.observe(active, f)
		return state == edited || m.isNew(f, state)
	})
}
