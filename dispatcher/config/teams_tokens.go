package config

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// OrphanedTokens returns a problem for each team that has tokens, and that a change of tocsin.yml removes. Both
// texts must be valid. tokens lists the names of the stored tokens by team.
func OrphanedTokens(before, after []byte, tokens map[string][]string) (all Problems) {
	if len(tokens) == 0 || bytes.Equal(before, after) {
		return nil
	}
	_, oldTeams := teamsSection(before)
	key, newTeams := teamsSection(after)
	for _, team := range slices.Sorted(maps.Keys(tokens)) {
		if lookup(oldTeams, team) == nil || lookup(newTeams, team) != nil {
			continue
		}
		p := Problem{File: ExtensionsFile, Line: 1, Column: 1, Message: fmt.Sprintf(
			"the team %s is missing, so these tokens would stop working: %s; "+
				"keep the team, or first give their users tokens without a team, and run `tocsin token revoke NAME` for each",
			team, strings.Join(tokens[team], ", "))}
		if key != nil {
			p.Line, p.Column = key.Line, key.Column
		}
		all = append(all, p)
	}
	return all
}

// teamsSection returns the nodes of the key teams in a tocsin.yml, or nil.
func teamsSection(text []byte) (key, value *yaml.Node) {
	d, _ := newLimitedDocument(ExtensionsFile, text, ownLimits)
	if d == nil {
		return nil, nil
	}
	return pair(d.root, "teams")
}
