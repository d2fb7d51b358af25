package rollout

import (
	"errors"
	"fmt"

	"tocsin/fsm/model"
)

// errHasVersion reports that the cluster's version has arrived, so this node must not run its own.
var errHasVersion = errors.New("the cluster has a configuration")

// ensureRunning loads a local configuration if neither the dispatcher nor the cluster has one, so that a node without a
// cluster still notifies. The cluster's version replaces the local one when it arrives.
func (m *Manager) ensureRunning() {
	if m.Running() != nil || m.active() != nil {
		return
	}
	if m.opts.Previous != nil {
		previous := *m.opts.Previous
		previous.Rev = 0
		if m.runStandalone(&previous) == nil {
			m.log.Info("Running the previous configuration until the join completes")
			return
		}
	}
	file, err := m.readFirst()
	if err == nil {
		err = m.runStandalone(file)
	}
	switch last := m.lastLoad.Load().err; {
	case err == nil:
		m.log.Info("Running the local configuration file until the cluster has a configuration", "file", m.opts.Files.Main)
	case errors.Is(err, errHasVersion):
	case last == nil || last.Error() != err.Error(): // report each failure once
		m.publishOutcome(0, err)
		m.log.Error("Failed to load the local configuration file; this node cannot send notifications", "file", m.opts.Files.Main, "err", err)
	}
}

// runStandalone makes the dispatcher run v as version 0. It returns errHasVersion if the cluster has a version by now.
func (m *Manager) runStandalone(v *model.ConfigVersion) error {
	m.loadMu.Lock()
	defer m.loadMu.Unlock()
	if m.active() != nil {
		return errHasVersion
	}
	loaded, err := m.loadLocked(v)
	if err != nil {
		return fmt.Errorf("load %s: %w", m.opts.Files.Main, err)
	}
	v.Comment = "this node's own file, until it has a cluster"
	m.standalone.Store(v)
	m.metrics.recordRunning(loaded, 0)
	m.recordNewVersion(v)
	m.publishOutcome(0, nil)
	return nil
}
