package rollout

import (
	"bytes"
	"fmt"
	"path/filepath"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// skippedTeamFiles returns a message for each team's file beside the main file that differs from the cluster's copy.
// `tocsin config export` writes those files, so people edit them there. But only `tocsin config apply` applies them.
func (m *Manager) skippedTeamFiles() (messages []string) {
	active, dir := m.active(), filepath.Dir(m.opts.Files.Main)
	if active == nil || len(m.Teams()) == 0 { // without teams, a directory of that name is not Tocsin's
		return nil
	}
	files, err := config.ReadTeams(dir)
	if err != nil {
		return []string{fmt.Sprintf("%s was left out: a reload doesn't apply teams' files, and cannot compare these (%v). "+
			"To apply one, run `tocsin config apply --team TEAM FILE`.", filepath.Join(dir, config.TeamsDir), err)}
	}
	for _, f := range files {
		clusterCopy := teamFile(active, f.Name)
		if f.Equal(clusterCopy) || bytes.Equal(settingsOf(f.Text), settingsOf(clusterCopy.Text)) {
			continue
		}
		path := filepath.Join(dir, config.TeamFile(f.Name))
		messages = append(messages, fmt.Sprintf("%s was left out: it differs from the cluster's copy, but a reload doesn't apply teams' files. "+
			"If you have edited it, run `tocsin config apply --team %s %s`.", path, model.ShellQuote(f.Name), model.ShellQuote(path)))
	}
	return messages
}
