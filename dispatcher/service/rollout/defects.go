package rollout

import (
	"slices"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// defectInterval is how often secret and certificate files are read, to notice one that has appeared or vanished.
const defectInterval = 15 * time.Second

// Defects returns the parts of the running configuration that are known not to work, such as a receiver whose secret
// file is unreadable, as [config.Config.Defects] sorts them. It reads no file. The result must not be modified.
func (m *Manager) Defects() []config.Defect {
	if defects := m.defects.Load(); defects != nil {
		return *defects
	}
	return nil
}

// Warnings describes what cannot work on any node in v, such as a broken template or a token of a removed team.
func (m *Manager) Warnings(v *model.ConfigVersion) (all []string) {
	for _, p := range append(config.Warnings(proposedFile, v), m.checkTeamTokens(v)...) {
		all = append(all, p.String())
	}
	return all
}

// recordDefects updates the result of Defects and its metric, and logs the changes. The caller must hold m.loadMu.
func (m *Manager) recordDefects(now []config.Defect) {
	before := m.Defects()
	if slices.Equal(before, now) {
		return
	}
	m.defects.Store(&now)
	m.opts.Peers.SetLacksFile(slices.ContainsFunc(now, func(d config.Defect) bool { return d.UnreadableFile != "" }))
	m.metrics.recordDefects(now)
	for _, d := range now {
		if !slices.Contains(before, d) {
			m.log.Warn("Configuration is partly broken", "receiver", d.Receiver, "problem", d.Describe())
		}
	}
	if len(now) == 0 {
		m.log.Info("Configuration is no longer broken")
	}
}
