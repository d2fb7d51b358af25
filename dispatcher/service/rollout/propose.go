package rollout

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"slices"

	"tocsin/dispatcher/config"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Apply makes v the active version, and returns its number once this node runs it. The caller needs to set only the
// files, checksum, author and comment of v. baseRev must be the number of the active version, or 0 if there is none.
//
// Apply returns a *config.InvalidError if this node or another voter cannot load v, and model.ErrConflict if baseRev is
// not active. It also returns the errors of [CheckAccess].
func (m *Manager) Apply(
	ctx context.Context, actor model.Actor, v *model.ConfigVersion, baseRev uint64, source model.ConfigSource,
) (uint64, error) {
	if problems := m.Check(ctx, v, source); len(problems) > 0 {
		return 0, &config.InvalidError{Problems: problems}
	}
	if active := m.active(); active != nil && active.Rev == baseRev {
		v.Follow(active)
	}
	rev, err := m.checkAndPropose(ctx, actor, source, command.PutConfig{Seed: baseRev == 0, BaseRev: baseRev, Token: newToken(), Version: *v})
	if errors.Is(err, model.ErrConflict) {
		return 0, model.Errorf(model.ErrConflict, "the configuration was changed concurrently")
	}
	if err != nil {
		return 0, err
	}
	return rev, m.WaitLoaded(ctx, rev)
}

// checkAndPropose asks the other voters to check a version that this node has accepted, and proposes it if none
// objects. A voter that cannot load the active version could not notify, because the ledger would refuse its claims
// (I13).
func (m *Manager) checkAndPropose(
	ctx context.Context, actor model.Actor, source model.ConfigSource, put command.PutConfig,
) (uint64, error) {
	active := m.active()
	if model.RevOf(active) != put.BaseRev {
		return 0, model.ErrConflict // the checks must compare the version with the one that it replaces
	}
	if err := CheckAccess(ctx, active, &put.Version, source); err != nil {
		return 0, err
	}
	if problems := m.checkTeamTokens(&put.Version); len(problems) > 0 {
		return 0, &config.InvalidError{Problems: problems}
	}
	if err := m.checkLostTemplates(&put.Version); err != nil {
		return 0, err
	}
	if err := m.checkIssuer(ctx, &put.Version); err != nil {
		return 0, err
	}
	if err := m.checkOnVoters(ctx, &put.Version); err != nil {
		return 0, err
	}
	return m.propose(ctx, actor, put)
}

// propose appends a version to the Raft log and returns its number.
func (m *Manager) propose(ctx context.Context, actor model.Actor, put command.PutConfig) (uint64, error) {
	results, err := m.opts.Proposer.Propose(ctx, actor, append([]command.Command{put}, m.KeepShifts(&put.Version)...)...)
	if err != nil {
		return 0, err
	}
	return results[0].Rev, results[0].Err()
}

// proposeFirst proposes this node's files as the first version of a cluster that has none. The other voters
// are not asked, because there is no running version to protect.
func (m *Manager) proposeFirst(ctx context.Context) {
	view := m.opts.Machine.View()
	if view.Config() != nil || view.Cluster() == "" {
		return
	}
	if slices.ContainsFunc(m.Defects(), config.Defect.PreventsStoring) {
		return // the defect is reported, and a reload with smaller files creates the first version
	}
	file, err := m.readFirst()
	if err != nil {
		m.log.Error("Failed to load the configuration file as the cluster's first version", "file", m.opts.Files.Main, "err", err)
		return
	}
	file.Author = model.FileAuthor(m.opts.Cluster.Name())
	file.Comment = "the configuration file of the first node"
	file.Follow(nil)
	m.files.markCurrent(splitFiles(m.opts.Files, file, file)) // so that a change right after this counts as an edit

	// This node may be behind. With Seed set, the state machine rejects the proposal if the cluster has a version.
	rev, err := m.propose(ctx, model.Actor{}, command.PutConfig{Seed: true, Token: firstVersionToken(view.Cluster()), Version: *file})
	switch active := m.active(); {
	case errors.Is(err, model.ErrConflict):
	case err != nil:
		m.log.Warn("Failed to propose the cluster's first configuration; retrying", "err", err)
	case active != nil && active.Sum() == file.Sum():
		m.log.Info("Stored the configuration file as the cluster's first version", "file", m.opts.Files.Main, "rev", rev)
	}
}

// newToken returns a random token, by which the state machine recognizes a repeated proposal.
func newToken() model.Token {
	var t model.Token
	rand.Read(t[:]) // never fails
	return t
}

// firstVersionToken returns the same token on all nodes, so that only one proposal of a first version takes effect.
func firstVersionToken(id model.ClusterID) model.Token {
	sum := sha256.Sum256([]byte("first configuration of " + id))
	return model.Token(sum[:16])
}
