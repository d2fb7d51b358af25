package rollout

import (
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// checkTeamTokens returns a problem for each team that v removes although it has API tokens. The tokens would stop
// working, so the alerts of the team's Prometheus would be rejected.
func (m *Manager) checkTeamTokens(v *model.ConfigVersion) config.Problems {
	active := m.active()
	if active == nil || m.opts.TeamTokens == nil {
		return nil
	}
	return config.OrphanedTokens(active.Tocsin, v.Tocsin, m.opts.TeamTokens())
}
