package access

import (
	"context"
	"strings"
)

// need is what one route requires of its caller.
type need struct {
	role Role
	// own: it belongs to Tocsin's own API, other than acknowledgements and notes.
	own bool
	// page: it belongs to the web UI. The session cookie counts only there.
	page bool
	// teams: it is one of teamRoutes.
	teams bool
}

// The API routes whose permission the web UI also checks; see MayCall.
const (
	ReadAudit    = "GET " + ownPath + "/audit"
	TestReceiver = "POST " + ownPath + "/receivers/:name/test"
)

// apiOf maps each form of the web UI to the API route for the same action. A form requires what
// that route requires. It is only read.
var apiOf = map[string]string{
	"POST /ack":             "POST " + acksPath,
	"POST /ack-end":         "DELETE " + acksPath + "/:id",
	"POST /note":            "POST " + notesPath,
	"POST /note-remove":     "DELETE " + notesPath + "/:id",
	"POST /silences":        "POST /api/v2/silences",
	"POST /silence-extend":  "POST /api/v2/silences",
	"POST /silence-skip":    "POST /api/v2/silences",
	"POST /silence-renew":   "POST /api/v2/silences",
	"POST /silence-expire":  "DELETE /api/v2/silence/:silenceID",
	"POST /receiver-test":   TestReceiver,
	"POST /config-rollback": "POST " + ownPath + "/config",
}

// needOf returns the requirements of a route. path has no route prefix.
func needOf(method, path string) need {
	role, _ := Need(method, path)
	n := need{role: role, page: strings.Count(path, "/") == 1 && path != "/metrics", teams: forTeams(method, path)}
	if api, ok := apiOf[method+" "+path]; ok {
		_, path, _ = strings.Cut(api, " ")
	}
	n.own = strings.HasPrefix(path, ownPath) && !strings.HasPrefix(path, acksPath) && !strings.HasPrefix(path, notesPath)
	return n
}

// limit returns the role that counts on this route. Alertmanager lets anyone silence, but in
// Tocsin's own API an anonymous caller may only read, or call a heartbeat.
func (n need) limit(role Role, anonymous bool) Role {
	if anonymous && n.own && n.role != Ingest {
		return min(role, Viewer)
	}
	return role
}

// MayCall reports whether the caller in ctx may call an API route, given as method, space and path.
// Use it where one route offers or shows what belongs to another.
func MayCall(ctx context.Context, route string) bool {
	method, path, _ := strings.Cut(route, " ")
	n := needOf(method, path)
	role, _ := ctx.Value(roleKey{}).(Role)
	return n.limit(role, Actor(ctx).Name == Anonymous).Allows(n.role) && (TeamOf(ctx) == nil || n.teams || n.role == Viewer)
}
