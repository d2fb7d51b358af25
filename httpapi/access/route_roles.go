package access

import (
	"iter"
	"slices"
	"strings"

	"tocsin/dispatcher/notify"
)

// Route is an HTTP route with the role that it requires.
type Route struct {
	Method string
	// Path is the router's pattern, without the route prefix and without a trailing slash.
	Path string
	Role Role
}

// adminPath is the base path of Tocsin's own API.
const adminPath = "/api/tocsin/v1"

const (
	acksPath      = adminPath + "/acks"
	notesPath     = adminPath + "/notes"
	overridesPath = adminPath + "/overrides"
)

// routeTable lists the role that each route requires. An unlisted route requires Admin, and a test
// fails if there is one.
var routeTable = [...]Route{
	// Health checks and static files.
	{"GET", "/-/healthy", None},
	{"HEAD", "/-/healthy", None},
	{"GET", "/-/ready", None},
	{"HEAD", "/-/ready", None},
	{"GET", "/-/quorum", None},
	{"HEAD", "/-/quorum", None},
	{"GET", "/favicon.ico", None},
	{"GET", "/favicon.svg", None},
	{"GET", "/favicon-critical.svg", None},
	{"GET", "/app.css", None},
	{"GET", "/history.css", None},
	{"GET", "/app.js", None},

	// The documentation is the same on every cluster, and a user who cannot sign in needs it too.
	{"GET", "/docs", None},
	{"GET", "/docs/:name", None},

	// The signed Ack link of a notification. Its token is the only credential.
	{"GET", notify.LinkPath, None},
	{"POST", notify.LinkPath, None},

	// The web UI.
	{"GET", "/sign-in", None},
	{"POST", "/sign-in", None},
	{"GET", StartPath, None},
	{"GET", CallbackPath, None},
	{"POST", "/sign-out", None},
	{"GET", "/", Viewer},
	{"GET", "/group", Viewer},
	{"GET", "/ack", Operator}, // Operator, so that a link in a notification asks the user to sign in first
	{"POST", "/ack", Operator},
	{"POST", "/ack-end", Operator},
	{"GET", "/note", Operator},
	{"POST", "/note", Operator},
	{"POST", "/note-remove", Operator},
	{"GET", "/silences", Viewer},
	{"POST", "/silences", Operator},
	{"GET", "/silence", Viewer},
	{"GET", "/silence-new", Viewer},
	{"POST", "/silence-expire", Operator},
	{"POST", "/silence-extend", Operator},
	{"POST", "/silence-skip", Operator},
	{"POST", "/silence-renew", Operator},
	{"GET", "/on-call", Viewer},
	{"GET", "/override", Operator},
	{"POST", "/override", Operator},
	{"POST", "/override-end", Operator},
	{"GET", "/notifications", Viewer},
	{"GET", "/history", Viewer},
	{"GET", "/receiver-test", Operator},
	{"POST", "/receiver-test", Operator},
	{"GET", "/routing", Viewer},
	{"GET", "/config", Viewer},
	{"GET", "/cluster", Viewer},
	{"GET", "/wall", Viewer},

	{"GET", "/metrics", Viewer},
	{"POST", "/-/reload", Operator},
	{"GET", "/debug/pprof/cmdline", Operator},
	{"POST", "/debug/pprof/cmdline", Operator},
	{"GET", "/debug/pprof/profile", Operator},
	{"POST", "/debug/pprof/profile", Operator},
	{"GET", "/debug/pprof/symbol", Operator},
	{"POST", "/debug/pprof/symbol", Operator},
	{"GET", "/debug/pprof/trace", Operator},
	{"POST", "/debug/pprof/trace", Operator},
	{"GET", "/debug/pprof/*", Operator},

	// Alertmanager's API.
	{"GET", "/api/v2/status", Viewer},
	{"GET", "/api/v2/receivers", Viewer},
	{"GET", "/api/v2/alerts", Viewer},
	{"POST", "/api/v2/alerts", Ingest},
	{"GET", "/api/v2/alerts/groups", Viewer},
	{"GET", "/api/v2/silences", Viewer},
	{"POST", "/api/v2/silences", Operator},
	{"GET", "/api/v2/silence/:silenceID", Viewer},
	{"DELETE", "/api/v2/silence/:silenceID", Operator},
	{"GET", "/api/v1/status", Viewer},
	{"GET", "/api/v1/receivers", Viewer},
	{"GET", "/api/v1/alerts", Viewer},
	{"POST", "/api/v1/alerts", Ingest},
	{"GET", "/api/v1/silences", Viewer},
	{"POST", "/api/v1/silences", Operator},
	{"GET", "/api/v1/silence/:sid", Viewer},
	{"DELETE", "/api/v1/silence/:sid", Operator},

	{"GET", adminPath + "/heartbeats", Viewer},
	{"POST", adminPath + "/heartbeats/:name", Ingest},
	{"POST", adminPath + "/heartbeats/:name/forget", Operator},

	// Tocsin's own API. A caller that may create silences may also acknowledge alerts, write
	// notes and override shifts.
	{"GET", acksPath, Viewer},
	{"POST", acksPath, Operator},
	{"DELETE", acksPath + "/:id", Operator},
	{"GET", notesPath, Viewer},
	{"POST", notesPath, Operator},
	{"DELETE", notesPath + "/:id", Operator},
	{"GET", adminPath + "/rotations", Viewer},
	{"POST", overridesPath, Operator},
	{"DELETE", overridesPath + "/:id", Operator},
	{"GET", adminPath + "/silences/matchers", Operator},
	{"GET", adminPath + "/openapi.yaml", Viewer},
	{"GET", adminPath + "/status", Viewer},
	{"GET", adminPath + "/config", Viewer},
	{"POST", adminPath + "/config", Admin},
	{"PUT", adminPath + "/config", Admin},
	{"GET", adminPath + "/config/:rev", Viewer},
	{"POST", adminPath + "/config/check", Operator},
	{"POST", adminPath + "/config/plan", Operator},
	{"GET", adminPath + "/config/diff", Viewer},
	{"GET", adminPath + "/config/export", Admin}, // the original files contain secrets
	{"GET", adminPath + "/config/history", Viewer},
	{"GET", adminPath + "/config/routes", Viewer},
	{"GET", adminPath + "/config/routes/test", Viewer},
	{"GET", adminPath + "/deliveries", Viewer},
	{"GET", adminPath + "/doctor", Operator},
	{"GET", adminPath + "/ledger", Viewer},
	{"GET", adminPath + "/partner/report", Partner},
	{"GET", adminPath + "/raft/peers", Viewer},
	{"DELETE", adminPath + "/raft/peers/:id", Admin},
	{"POST", adminPath + "/raft/join", Admin},
	{"PUT", adminPath + "/raft/join-policy", Admin},
	{"POST", adminPath + "/raft/keys/rotate", Admin},
	{"GET", adminPath + "/raft/security", Viewer},
	{"GET", adminPath + "/raft/tokens", Admin},
	{"POST", adminPath + "/raft/tokens", Admin},
	{"DELETE", adminPath + "/raft/tokens/:id", Admin},
	{"POST", adminPath + "/raft/transfer-leadership", Admin},
	{"POST", adminPath + "/raft/leave", Admin},
	{"GET", adminPath + "/receivers", Viewer},
	{"POST", adminPath + "/receivers/:name/test", Operator},
	{"GET", adminPath + "/report", Viewer},
	{"GET", adminPath + "/snapshot", Admin}, // a backup contains every secret
	{"POST", adminPath + "/snapshot/restore", Admin},
	{"GET", adminPath + "/snapshot/schedule", Viewer},
	{"PUT", adminPath + "/snapshot/schedule", Admin},
	{"GET", adminPath + "/audit", Operator},
	{"GET", adminPath + "/why", Viewer},
	{"GET", adminPath + "/tokens", Admin},
	{"POST", adminPath + "/tokens", Admin},
	{"DELETE", adminPath + "/tokens/:name", Admin},
}

// RequiredRole returns the role that a route requires. For a route that is not listed, it returns
// Admin and false.
func RequiredRole(method, path string) (Role, bool) {
	if len(path) > 1 {
		path = strings.TrimSuffix(path, "/")
	}
	if path == "" {
		path = "/"
	}
	for r := range Routes() {
		if r.Method == method && r.Path == path {
			return r.Role, true
		}
	}
	return Admin, false
}

// Routes returns the listed routes.
func Routes() iter.Seq[Route] { return slices.Values(routeTable[:]) }
