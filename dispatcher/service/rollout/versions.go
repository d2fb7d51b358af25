package rollout

import (
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Active returns the active version. Until the cluster has one, it returns the configuration that
// this node runs on its own as version 0, or nil if there is none.
func (m *Manager) Active() *model.ConfigVersion {
	if active := m.active(); active != nil {
		return active
	}
	return m.standalone.Load()
}

// Version returns version rev, or false if it never existed or is too old for the history.
func (m *Manager) Version(rev uint64) (*model.ConfigVersion, bool, error) {
	v, err := m.opts.Machine.ConfigVersion(rev)
	return v, v != nil, err
}

// History returns up to limit stored versions, newest first. A limit of 0 returns all of them.
func (m *Manager) History(limit int) ([]*model.ConfigVersion, error) {
	return m.opts.Machine.ConfigHistory(limit)
}

// Masked returns the main file of v with its defaults filled in and its secrets masked.
func (m *Manager) Masked(v *model.ConfigVersion) (string, error) {
	if running := m.Running(); running != nil && running.Rev == v.Rev {
		return running.Masked(), nil
	}
	loaded, err := config.Load(v, m.opts.Load)
	if err != nil {
		return "", err
	}
	return loaded.Masked(), nil
}
