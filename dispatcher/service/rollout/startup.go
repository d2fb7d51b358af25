package rollout

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// atStartKey marks the context of the reload at startup, which depends less on other machines
// than other reloads do; see voteRequest and checkIssuer.
type atStartKey struct{}

func isAtStart(ctx context.Context) bool { return ctx.Value(atStartKey{}) != nil }

// reloadAtStart reloads the files if they were changed before the node started, because containers
// and configuration management restart a service instead of reloading it. atStart holds the files
// as they were at startup, and is nil if they could not be read.
func (m *Manager) reloadAtStart(ctx context.Context, atStart *model.ConfigVersion) {
	m.reloadUnattended(context.WithValue(ctx, atStartKey{}, true), atStart)
}

// haveMembersStartedWith reports whether most members respond, and all of those have started with the
// files. A member that merely has them on its disk may still have the secrets of the former ones.
func (m *Manager) haveMembersStartedWith(ctx context.Context, onDisk *model.ConfigVersion) bool {
	own := bareSums(onDisk)
	others, members := m.opts.Cluster.ConfigFilesOfMembers(ctx)
	return 1+len(others) > members/2 && !slices.ContainsFunc(others, func(o model.MemberFiles) bool { return o.AtStart != own })
}

// reloadUnattended reloads the files, which were read earlier as onDisk, if they hold a change.
//
// Until ctx is canceled, it waits for a quorum, and for the other members to have the same files:
// when machines are replaced, the last old one may leave after the last new one has started. It gives
// up if the files change in the meantime: that edit may be incomplete, and needs a reload of its own.
func (m *Manager) reloadUnattended(ctx context.Context, onDisk *model.ConfigVersion) {
	var logged []string
	for m.hasPendingChange(onDisk) {
		pause := retryInterval
		files, needed, err := m.needsReload(ctx, onDisk)
		switch {
		case err != nil: // wait for a quorum
		case !m.hasPendingChange(onDisk): // catching up has brought a newer version
			return
		case needed:
			logged, err = m.Reload(ctx, model.Actor{Name: model.ActorLocal}) // Reload logs the outcome
			if err != nil && !model.IsTemporary(err) {
				return
			}
		default:
			if !slices.Equal(files.leftOut, logged) {
				m.logLeftOut(files.leftOut)
				logged = files.leftOut
			}
			if !files.waiting {
				return
			}
			pause = membersInterval
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// needsReload judges onDisk, and reports whether it holds a change to apply or to refuse. onDisk is
// nil if the files cannot be read. It returns an error if this node cannot catch up with the leader.
func (m *Manager) needsReload(ctx context.Context, onDisk *model.ConfigVersion) (files merged, needed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	if err := m.opts.Proposer.CatchUp(ctx); err != nil {
		return merged{}, false, err
	}
	if onDisk == nil {
		return merged{}, true, nil
	}
	active := m.active()
	files, refusal := m.merge(ctx, active, onDisk)
	return files, refusal != nil || files.next != active, nil
}

// hasPendingChange reports whether the files are the same as earlier, and differ from the active
// version. A missing file does not count, because a member may run that way.
func (m *Manager) hasPendingChange(earlier *model.ConfigVersion) bool {
	active := m.active()
	if active == nil {
		return false
	}
	onDisk, err := m.opts.Files.Bundle()
	if err != nil {
		return earlier == nil && !errors.Is(err, fs.ErrNotExist)
	}
	if earlier == nil || onDisk.Sum() != earlier.Sum() {
		return false
	}
	return slices.ContainsFunc(split(m.opts.Files, active, onDisk), func(f localFile) bool {
		return m.files.observe(active, f) != current
	})
}
