package rollout

import (
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// checkTeamTokens returns a problem for each team that v removes although it has tokens. They would stop
// working, and the team's Prometheus would lose its alerts.
func (m *Manager) checkTeamTokens(v *model.ConfigVersion) config.Problems {
	active := m.active()
	if active == nil || m.opts.TeamTokens == nil {
		return nil
	}
	return config.OrphanedTokens(active.Tocsin, v.Tocsin, m.opts.TeamTokens())
}
