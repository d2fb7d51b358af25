package rollout

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"tocsin/fsm/model"
)

// reloadAtStart reloads the files if they were edited before the node started, because containers
// and configuration management restart a service instead of reloading it. atStart holds the files
// as they were at startup, and is nil if they could not be read.
//
// Until ctx is canceled, it waits for a quorum, and for any member whose files must be compared with
// this node's. It gives up if the files change in the meantime: that edit may be incomplete, and
// needs a reload of its own.
func (m *Manager) reloadAtStart(ctx context.Context, atStart *model.ConfigVersion) {
	ctx = context.WithValue(ctx, atStartKey{}, true)
	for m.hasPendingEdit(atStart, m.isNewToCluster) {
		if m.tryCatchUp(ctx) && m.tryReload(ctx, atStart) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(retryInterval):
		}
	}
}

// tryReload reloads the files if that is needed. It returns false if it must be called again.
func (m *Manager) tryReload(ctx context.Context, atStart *model.ConfigVersion) (done bool) {
	var undecided bool
	pending := m.hasPendingEdit(atStart, func(stale localFile) (agreed bool) {
		agreed, undecided = m.isAgreed(ctx, stale)
		return agreed
	})
	if !pending {
		return !undecided
	}
	return !model.IsTemporary(m.Reload(ctx, model.Actor{Name: model.ActorLocal})) // Reload logs the outcome
}

// tryCatchUp reports whether this node caught up with the leader within reloadTimeout.
func (m *Manager) tryCatchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	return m.opts.Proposer.CatchUp(ctx) == nil
}

// hasPendingEdit reports whether a reload at startup is needed. It is if the files are unchanged
// since startup, and a reload would either propose them or report them as invalid. A missing or
// stale file needs no reload: a member may run that way, so it must not show up as a failed reload.
// accept is passed to mergeEdits.
func (m *Manager) hasPendingEdit(atStart *model.ConfigVersion, accept func(stale localFile) bool) bool {
	active := m.active()
	if active == nil {
		return false
	}
	onDisk, err := m.opts.Files.Bundle()
	if err != nil {
		return atStart == nil && !errors.Is(err, fs.ErrNotExist)
	}
	if atStart == nil || onDisk.Sum() != atStart.Sum() || m.DifferingFile() == "" {
		return false
	}
	next, err := m.files.mergeEdits(active, onDisk, accept)
	return err == nil && next != active
}
