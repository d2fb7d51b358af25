package rollout

import (
	"context"
	"fmt"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Running returns the configuration that this node's dispatcher runs, or nil if there is none yet.
func (m *Manager) Running() *config.Config { return m.running.Load() }

// Unloadable returns the cluster's version if this node failed to load it and has no previous one to
// run, or else 0. That happens if the node restarts with flags or a binary that reject the version.
func (m *Manager) Unloadable() (rev uint64) {
	if last := m.lastLoad.Load(); last.err != nil && m.Running() == nil {
		return last.rev
	}
	return 0
}

// Teams returns the teams of the running configuration.
func (m *Manager) Teams() config.Teams {
	if running := m.Running(); running != nil {
		return running.Extensions.Teams
	}
	return nil
}

// loadActive makes the dispatcher run the active version, if it is running a different one. If the
// version fails to load, the previous one keeps running.
func (m *Manager) loadActive() {
	active, previous := m.active(), m.Running()
	if active == nil || previous != nil && previous.Rev == active.Rev {
		return
	}
	// Record how the files compare with the version before it runs. A user who sees it running may edit them at once,
	// and the next reload must recognize that as an edit of this version, not of an older one.
	m.compareFiles(active)

	loaded, err := m.activate(active)
	if err != nil {
		if previous == nil {
			m.log.Error("Failed to load the cluster's configuration; this node sends no notifications", "rev", active.Rev, "err", err)
		} else {
			m.log.Error("Failed to load the cluster's configuration; keeping the previous one", "rev", active.Rev, "err", err)
		}
		m.metrics.recordReload(false)
		m.publishOutcome(active.Rev, err)
		return
	}
	m.opts.Peers.ConfigLoaded(loaded.Rev)
	m.metrics.recordRunning(loaded, m.hashDelay(previous, active))
	m.recordNewVersion(active)
	m.publishOutcome(loaded.Rev, nil)
	m.log.Info("Activated configuration", "rev", active.Rev, "hash", active.Hash(), "author", active.Author)
	for _, problem := range m.Teams().SkippedFiles() {
		m.log.Error("Skipped a team's configuration file", "problem", problem)
	}
	m.reportDrift()
}

// activate makes the dispatcher run v. If the dispatcher already runs the same files, only the version number changes.
// That typically happens when the files that a node has run on its own become the cluster's first version.
func (m *Manager) activate(v *model.ConfigVersion) (*config.Config, error) {
	m.loadMu.Lock()
	defer m.loadMu.Unlock()
	running := m.Running()
	if running == nil || running.Sum != v.Sum() {
		return m.loadLocked(v)
	}
	renumbered := running.WithRevision(v.Rev)
	m.opts.Dispatcher.Renumber(renumbered)
	m.running.Store(renumbered)
	return renumbered, nil
}

// loadLocked compiles v and hands it to the dispatcher. The caller must hold m.loadMu.
func (m *Manager) loadLocked(v *model.ConfigVersion) (*config.Config, error) {
	loaded, err := m.opts.Candidate.load(v, m.opts.Load)
	if err == nil {
		err = m.opts.Dispatcher.Apply(loaded)
	}
	if err != nil {
		return nil, err
	}
	for _, effect := range m.accessEffects(m.running.Swap(loaded), loaded) {
		m.log.Warn("Configuration changed access to the API", "rev", loaded.Rev, "effect", effect)
	}
	if loaded.NotifiesNoOne() {
		m.log.Warn("No receiver in use has an integration, so no one is notified", "file", m.opts.Files.Main)
	}
	m.recordDefects(loaded.Defects())
	return loaded, nil
}

// accessEffects describes how a new configuration affects access to the API. before is nil at startup.
func (m *Manager) accessEffects(before, after *config.Config) []string {
	if before == nil || m.opts.AccessEffects == nil {
		return nil
	}
	return m.opts.AccessEffects(before.Extensions.Access, after.Extensions.Access)
}

// loadOutcome is the result of an attempt to load a version. It is immutable.
type loadOutcome struct {
	rev uint64
	err error
	// superseded is closed when the next attempt has finished.
	superseded chan struct{}
}

// publishOutcome records the result of loading version rev, and wakes the callers of WaitLoaded.
func (m *Manager) publishOutcome(rev uint64, err error) {
	previous := m.lastLoad.Swap(&loadOutcome{rev: rev, err: err, superseded: make(chan struct{})})
	close(previous.superseded)
}

// WaitLoaded waits until this node runs version rev or a newer one, and returns the error if that fails to load. A rev
// of 0 waits for any configuration. Otherwise WaitLoaded also records the texts on the members' disks as replaced by
// the version (see deployed_files.go). If that happened later, a file that the caller writes next would count as
// replaced too.
func (m *Manager) WaitLoaded(ctx context.Context, rev uint64) error {
	if err := m.waitOutcome(ctx, rev); err != nil {
		return err
	}
	if rev > 0 {
		_ = m.recordOverruled(ctx) // trackMembersFiles retries after a failure
	}
	return nil
}

// waitOutcome is like WaitLoaded, but records nothing. When it returns, the metrics show the result of the load.
func (m *Manager) waitOutcome(ctx context.Context, rev uint64) error {
	for {
		last := m.lastLoad.Load()
		if running := m.Running(); running != nil && running.Rev >= rev && last.rev >= rev {
			return nil
		}
		if last.err != nil && last.rev >= rev {
			return last.err
		}
		select {
		case <-last.superseded:
		case <-ctx.Done():
			return fmt.Errorf("wait for configuration %d: %w", rev, ctx.Err())
		}
	}
}
