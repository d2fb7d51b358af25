package rollout

import (
	"slices"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// defectInterval is how often the files that the running configuration names are read, to notice one
// that has appeared or vanished.
const defectInterval = 15 * time.Second

// Defects returns the latest known defects of the running configuration, as [config.Config.Defects]
// sorts them. It reads no file. The result is shared and must not be modified.
func (m *Manager) Defects() []config.Defect {
	if defects := m.defects.Load(); defects != nil {
		return *defects
	}
	return nil
}

// Warnings describes the parts of v that cannot work on any node, such as broken templates, and the tokens
// that would lose their team.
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
