package rollout

import (
	"cmp"
	"context"
	"fmt"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Export returns version rev with its secrets, and records that in the audit log. A rev of 0 means the active version.
// It returns model.ErrNotFound if the history lacks the version. Export needs a quorum, unless allowStale is set: it
// then uses this node's own state, and proceeds even if the cluster is unavailable to write the audit log.
func (m *Manager) Export(ctx context.Context, actor model.Actor, rev uint64, allowStale bool) (*model.ConfigVersion, error) {
	if !allowStale {
		if err := m.opts.Proposer.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	rev = max(1, cmp.Or(rev, model.RevOf(m.active())))
	v, ok, err := m.Version(rev)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, model.Errorf(model.ErrNotFound, "there is no version %d", rev)
	}
	if _, err := m.opts.Proposer.Propose(ctx, actor, command.Note("config.export", fmt.Sprint(rev), "")); err != nil {
		// Any other error, such as a revoked token, must keep the secrets from the caller.
		if !allowStale || !model.IsTemporary(err) || ctx.Err() != nil {
			return nil, err
		}
		m.log.Warn("Exporting the configuration without an audit entry", "rev", rev, "who", actor.Name, "err", err)
	}
	return v, nil
}

// MainFile returns the path of this node's main configuration file.
func (m *Manager) MainFile() string { return m.opts.Files.Main }
