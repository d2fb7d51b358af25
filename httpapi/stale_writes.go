package httpapi

import (
	"net/http"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/notify"
	"tocsin/httpapi/access"
	"tocsin/httpapi/admin"
)

// catchUp is the middleware that keeps a node from deciding a write on stale state. Without it, a
// handler could respond with "no change", 404 or 409 from outdated local state. So the node first
// catches up with the leader, and responds with 503 if it cannot.
//
// The node also catches up in two other cases: before an API GET with consistent=true, and before a
// remote request while the node has just joined. Such a node may lack the cluster's access block,
// and would otherwise authorize the request with its own file or an earlier version.
func (s *Server) catchUp(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		if s.needsCurrentState(c) {
			if err := s.svc.CatchUp(c.Request().Context()); err != nil {
				return err
			}
		}
		return next(c)
	}
}

func (s *Server) needsCurrentState(c echo.Context) bool {
	method, route := c.Request().Method, trimRoutePrefix(s.prefix, c.Path())
	switch {
	case !s.gate.Routed(c):
		return false
	case route == notify.LinkPath: // it needs no access block, and its handler tries to catch up
		return false
	case access.Remote(c.Request().Context()) && s.svc.LacksState != nil && s.svc.LacksState():
		return true
	case method == http.MethodGet || method == http.MethodHead:
		return strings.HasPrefix(route, "/api/") && c.QueryParam("consistent") == "true"
	default:
		return !worksWithoutQuorum[route] && !strings.HasPrefix(route, "/debug/") && !strings.HasPrefix(route, "/api/v1/")
	}
}

// worksWithoutQuorum lists the routes whose writes bypass catchUp. Writes to unlisted routes need a
// quorum, so a new route is safe by default.
var worksWithoutQuorum = map[string]bool{
	// These change no replicated state.
	"/api/v2/alerts":                        true,
	"/sign-in":                              true,
	"/sign-out":                             true,
	"/receiver-test":                        true,
	admin.Path + "/receivers/:name/test":    true,
	admin.Path + "/heartbeats/:name":        true,
	admin.Path + "/heartbeats/:name/forget": true,
	admin.Path + "/config/check":            true,

	// These must also work on a node without a cluster. Their handlers check for a quorum if they
	// need one.
	"/-/reload":                true,
	admin.Path + "/raft/join":  true,
	admin.Path + "/raft/leave": true,

	// Silences, acknowledgements and overrides are accepted without a quorum.
	// Package oncall tries to catch up before it reads an existing one.
	"/api/v2/silences":            true,
	"/api/v2/silence/:silenceID":  true,
	"/silences":                   true,
	"/silence-expire":             true,
	"/silence-extend":             true,
	"/silence-skip":               true,
	"/silence-renew":              true,
	"/ack":                        true,
	"/ack-end":                    true,
	"/override":                   true,
	"/override-end":               true,
	admin.Path + "/acks":          true,
	admin.Path + "/acks/:id":      true,
	admin.Path + "/overrides":     true,
	admin.Path + "/overrides/:id": true,
}
