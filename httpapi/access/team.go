package access

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"tocsin/dispatcher/config"
)

// teamRoutes are the routes beyond a viewer's that a team's token may use, if it has the role.
// Each keeps what it changes within TeamOf. A new route is closed to teams until it is listed
// here. It is only read.
var teamRoutes = []string{
	"POST /api/v1/alerts", "POST /api/v2/alerts",
	"POST /api/v2/silences", "DELETE /api/v2/silence/:silenceID",
	"POST /silences", "POST /silence-expire", "POST /silence-extend", "POST /silence-renew", "POST /silence-skip",
	"POST " + acksPath, "DELETE " + acksPath + "/:id", "GET /ack", "POST /ack", "POST /ack-end",
	"POST " + notesPath, "DELETE " + notesPath + "/:id", "GET /note", "POST /note", "POST /note-remove",
	"POST " + ownPath + "/receivers/:name/test", "POST /receiver-test",
	"POST " + ownPath + "/config", "PUT " + ownPath + "/config", "POST " + ownPath + "/config/check", "POST " + ownPath + "/config/plan",
	"GET " + ownPath + "/audit",
}

func forTeams(method, path string) bool {
	return slices.Contains(teamRoutes, method+" "+strings.TrimSuffix(path, "/"))
}

// bind finds the team of a caller who has the role for a route, and says whether it may go on.
func (g *Gate) bind(who *caller, need need) *Refusal {
	if who.team == nil || need.role == None || need.role == Viewer {
		return nil
	}
	t := g.teams()[who.team.Name]
	switch {
	case !need.teams:
		return NotTheTeams(who.team, "this concerns the whole cluster")
	case t == nil:
		return NotTheTeams(who.team, config.ExtensionsFile+" has no such team")
	}
	who.team = t
	return nil
}

// NotTheTeams refuses what is beyond a team; reason ends the sentence.
func NotTheTeams(t *config.Team, reason string) *Refusal {
	return &Refusal{
		Status: http.StatusForbidden, reason: reasonRole,
		Text: fmt.Sprintf("this token is for the team %s, and %s", t.Name, reason), Hint: "see `tocsin help teams`",
	}
}

type teamKey struct{}

// TeamOf is the team that the token of a request is bound to; nil if there is none. On a
// viewer's routes only its name is set.
func TeamOf(ctx context.Context) *config.Team {
	t, _ := ctx.Value(teamKey{}).(*config.Team)
	return t
}

// TeamName is the name of TeamOf, or empty.
func TeamName(ctx context.Context) string {
	if t := TeamOf(ctx); t != nil {
		return t.Name
	}
	return ""
}

// MayTest refuses a team's test of a receiver that is not in its file. The error is a *Refusal.
func MayTest(ctx context.Context, receiver string) error {
	if t := TeamOf(ctx); t != nil && !t.Owns(receiver) {
		return NotTheTeams(t, "the names of its receivers begin with "+t.Name+"/")
	}
	return nil
}
