package ui

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/httpapi/access"
)

// allTeams is the value of the parameter "team" that selects everything, even for a member of a team.
const allTeams = "*"

// ownTeams returns the value of the parameter "team" for the teams in which the caller is an operator,
// or else a viewer. It is empty if that role is for the whole cluster.
func (u *UI) ownTeams(ctx context.Context) string {
	caller, _ := access.CallerAt(ctx, onCallPolicy) // a team that was removed has no alerts to show
	if !access.May(ctx, access.Operator) {
		caller, _ = access.CallerAt(ctx, viewPolicy)
	}
	var names []string
	for _, t := range caller.Scope {
		if u.svc.Teams()[t.Name] != nil {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ",")
}

// startAtOwnTeams limits a to the caller's teams, unless it has a filter. A link to certain alerts must
// show the same to everybody. It returns a.
func (u *UI) startAtOwnTeams(ctx context.Context, a *alertQuery) *alertQuery {
	switch own := u.ownTeams(ctx); {
	case own == "" || a.Team != "":
	case a.IsFiltered():
		a.Team = allTeams // so that the list stays the same while the user edits the filter
	default:
		a.Team = own
	}
	return a
}

// TeamNames returns the teams that the query is limited to, for display, or "".
func (a *alertQuery) TeamNames() string {
	if a.Team == allTeams {
		return ""
	}
	return strings.ReplaceAll(a.Team, ",", ", ")
}

// AllTeamsURL returns the URL of the same query for every team.
func (a *alertQuery) AllTeamsURL() string { return a.With("team", allTeams) }

// ShowAllURL returns the URL of the list without any filter.
func (a *alertQuery) ShowAllURL() string {
	if a.Team == "" {
		return "./"
	}
	return new(alertQuery).AllTeamsURL()
}

// teamsOf looks up the teams that a is limited to. For an unknown name, as in the address of a wall board
// whose team was renamed, it sets a.Problem, because an empty list would look like good news.
func (u *UI) teamsOf(a *alertQuery) (scope config.Scope) {
	if a.TeamNames() == "" {
		return nil
	}
	for name := range strings.SplitSeq(a.Team, ",") {
		if t := u.svc.Teams()[name]; t == nil {
			a.Problem = fmt.Sprintf("There is no team %q.", clip(name))
		} else if !slices.Contains(scope, t) {
			scope = append(scope, t)
		}
	}
	return scope
}

// isOfOtherTeam reports whether a receiver or rotation belongs to a team outside the scope.
func (u *UI) isOfOtherTeam(scope config.Scope, name string) bool {
	team, _, found := strings.Cut(name, "/")
	return found && u.svc.Teams()[team] != nil && !scope.Includes(team)
}

// forTeams returns a builder in which groups share a row if they have the same alerts of the teams that a is limited
// to. A group of the main file can have a team's alerts beside those of other teams.
func (vb *viewBuilder) forTeams(a *alertQuery) *viewBuilder {
	teams := vb.ui.teamsOf(a)
	if !teams.IsRestricted() {
		return vb
	}
	limited := *vb
	limited.verdicts = make(map[string]timeline.Verdict)
	limited.parallel = sync.OnceValue(func() why.ParallelGroups {
		return why.FindParallelGroups(filterAlerts(vb.groups, func(x *dispatcher.GroupedAlert) bool {
			_, owned := teams.Owner(x.Alert.Labels)
			return owned
		}))
	})
	return &limited
}
