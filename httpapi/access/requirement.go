package access

import (
	"context"
	"slices"
	"strings"
)

// requirement describes what a route requires of its caller.
type requirement struct {
	role Role
	// adminAPI is set for routes of Tocsin's own API, except acknowledgements, notes and overrides.
	adminAPI bool
	// webUI is set for routes of the web UI. Only these routes accept the session cookie.
	webUI bool
	// openToTeams is set for the routes in teamRoutes.
	openToTeams bool
	// reload is set for the route that reloads the configuration file.
	reload bool
}

// TestReceiver is an API route that is also passed to MayCall, to decide whether a view offers it.
const TestReceiver = "POST " + adminPath + "/receivers/:name/test"

// formRoutes maps each form of the web UI to the API route for the same action, so that both have
// the same requirement.
var formRoutes = map[string]string{
	"POST /ack":            "POST " + acksPath,
	"POST /ack-end":        "DELETE " + acksPath + "/:id",
	"POST /note":           "POST " + notesPath,
	"POST /note-remove":    "DELETE " + notesPath + "/:id",
	"POST /override":       "POST " + overridesPath,
	"POST /override-end":   "DELETE " + overridesPath + "/:id",
	"POST /silences":       "POST /api/v2/silences",
	"POST /silence-extend": "POST /api/v2/silences",
	"POST /silence-skip":   "POST /api/v2/silences",
	"POST /silence-renew":  "POST /api/v2/silences",
	"POST /silence-expire": "DELETE /api/v2/silence/:silenceID",
	"GET /receiver-test":   TestReceiver,
	"POST /receiver-test":  TestReceiver,
}

// requirementOf returns the requirement of a route. path has no route prefix.
func requirementOf(method, path string) requirement {
	role, _ := RequiredRole(method, path)
	req := requirement{role: role, webUI: strings.Count(path, "/") == 1 && path != "/metrics", openToTeams: isTeamRoute(method, path)}
	req.reload = path == "/-/reload"
	if api, ok := formRoutes[method+" "+path]; ok {
		_, path, _ = strings.Cut(api, " ")
	}
	likeSilences := strings.HasPrefix(path, acksPath) || strings.HasPrefix(path, notesPath) || strings.HasPrefix(path, overridesPath)
	req.adminAPI = strings.HasPrefix(path, adminPath) && !likeSilences
	return req
}

// effectiveRole returns the role that the caller has on this route. Anonymous callers are operators
// by default, because Alertmanager lets anyone create silences. In Tocsin's own API they are
// demoted to viewers, although they may still send heartbeats.
func (req requirement) effectiveRole(role Role, anonymous bool) Role {
	if anonymous && req.adminAPI && req.role != Ingest {
		return min(role, Viewer)
	}
	return role
}

// isOpenToAll reports whether the route must work whatever is wrong with the caller's credentials.
// That holds for routes that need no role, and for alerts if anonymous requests may post them.
func (req requirement) isOpenToAll(snap *snapshot) bool {
	return req.role == None || req.role == Ingest && snap.configured.anonymousRole().Allows(Ingest)
}

// match reports whether any of the grants has the route's role. If only grants for teams have it,
// match also returns the names of those teams.
func (req requirement) match(grants []grant, anonymous bool) (teams []string, ok bool) {
	if req.role == None {
		return nil, true
	}
	for _, g := range grants {
		switch {
		case !req.effectiveRole(g.role, anonymous).Allows(req.role):
		case g.team == "":
			return nil, true
		case !slices.Contains(teams, g.team):
			teams = append(teams, g.team)
		}
	}
	return teams, len(teams) > 0
}

// MayCall reports whether the caller in ctx may call an API route, given as "METHOD path". Handlers
// use it before they include data that another route protects, such as audit entries.
func MayCall(ctx context.Context, route string) bool {
	method, path, _ := strings.Cut(route, " ")
	req := requirementOf(method, path)
	teams, ok := req.match(callerOf(ctx).grants, Actor(ctx).Name == Anonymous)
	return ok && (len(teams) == 0 || req.openToTeams || req.role == Viewer)
}
