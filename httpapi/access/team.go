package access

import (
	"context"
	"slices"
	"strings"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/oncall"
	"tocsin/fsm/model"
)

// teamRoutes lists the routes that are open to a team's token, in addition to the routes for
// viewers. The token still needs the route's role. Each handler must restrict its changes to the
// caller's team; see TeamOf. A new route is closed to teams until it is listed here.
var teamRoutes = []string{
	"POST /api/v1/alerts", "POST /api/v2/alerts",
	"POST /api/v2/silences", "DELETE /api/v2/silence/:silenceID",
	"POST /silences", "POST /silence-expire", "POST /silence-extend", "POST /silence-renew", "POST /silence-skip",
	"POST " + acksPath, "DELETE " + acksPath + "/:id", "GET /ack", "POST /ack", "POST /ack-end",
	"POST " + notesPath, "DELETE " + notesPath + "/:id", "GET /note", "POST /note", "POST /note-remove",
	"POST " + adminPath + "/receivers/:name/test", "POST /receiver-test",
	"POST " + adminPath + "/config", "PUT " + adminPath + "/config", "POST " + adminPath + "/config/check", "POST " + adminPath + "/config/plan",
	"GET " + adminPath + "/audit",
}

func isTeamRoute(method, path string) bool {
	return slices.Contains(teamRoutes, method+" "+strings.TrimSuffix(path, "/"))
}

// resolveTeam completes identity.team, which so far holds only a name, from the active
// configuration. It returns an error if the team does not exist, or if the route is closed to
// teams.
func (g *Gate) resolveTeam(identity *caller, required requirement) *model.Error {
	if identity.team == nil || required.role == None || required.role == Viewer {
		return nil
	}
	t := g.teams()[identity.team.Name]
	switch {
	case !required.openToTeams:
		return TeamError(identity.team, "this request affects the whole cluster")
	case t == nil:
		return TeamError(identity.team, config.ExtensionsFile+" has no such team")
	}
	identity.team = t
	return nil
}

// TeamError returns the error for a request that would affect something outside the caller's team.
// The detail is appended to the message.
func TeamError(t *config.Team, detail string) *model.Error {
	err := t.Deny(detail)
	err.Cause = reason(reasonRole)
	return err
}

type teamKey struct{}

// TeamOf returns the team of the request's token, or nil. If the route requires Viewer or no role,
// the team has only its Name set.
func TeamOf(ctx context.Context) *config.Team {
	t, _ := ctx.Value(teamKey{}).(*config.Team)
	return t
}

// CheckReceiverTest returns an error if the caller belongs to a team that does not own the
// receiver.
func CheckReceiverTest(ctx context.Context, receiver string) error {
	if t := TeamOf(ctx); t != nil && !t.Owns(receiver) {
		return TeamError(t, "the names of its receivers begin with "+t.Name+"/")
	}
	return nil
}

// Caller returns the actor and the team of a request.
func Caller(ctx context.Context) oncall.Caller {
	return oncall.Caller{Actor: Actor(ctx), Team: TeamOf(ctx)}
}
