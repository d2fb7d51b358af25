// Package access says who may do what over HTTP: roles, the table of routes with
// the role that each needs, API tokens, what nobody in particular may do, and the
// name under which the audit has a request.
//
// Without a token in the cluster a node answers as Alertmanager does: whoever
// reaches it may read, post alerts and change silences. Tocsin's own API then
// gives everybody only what changes nothing and names nobody; the rest is for
// the node's own machine: loopback, or the admin socket.
//
//   - A secret has 256 random bits. What the cluster keeps is its SHA-256: a slow
//     hash such as bcrypt makes guessing dear, and here there is nothing to guess,
//     while every POST of alerts would pay for it.
//   - Tokens are looked up in this node's own state: they work without a quorum,
//     and one that is revoked is refused as soon as the node has applied that.
//   - A credential that is given counts, and is not helped by where it comes
//     from: a wrong one is refused on the node's own machine, too. Without one,
//     that machine may do all, so that nobody locks himself out.
//   - A forwarding header never makes a request local, and makes none local that
//     came over loopback: then a proxy speaks for somebody else. The host asked
//     for must be loopback, too.
//   - A token that is bound to a team reads like a viewer, and writes only by teamRoutes.
//   - Secrets are in no log, no answer but the one that makes them, and no row of
//     the audit.
//
// The package knows no Raft and no store. It gets records through an interface.
package access

import (
	"errors"
	"fmt"
	"strings"
)

// row is what a route needs. Paths are as the router has them, without the route
// prefix and without a slash at their end.
type row struct {
	method, path string
	need         Role
}

// ownPath is where Tocsin's own API is.
const ownPath = "/api/tocsin/v1"

// Where acknowledgements and notes are.
const (
	acksPath  = ownPath + "/acks"
	notesPath = ownPath + "/notes"
)

// table has a row for every route: the only place that says who may do what. A
// route without one needs Admin, and fails a test. It is only read.
var table = [...]row{
	// What load balancers and supervisors ask.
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
	{"GET", "/app.js", None},

	// The pages.
	{"GET", "/sign-in", None},
	{"POST", "/sign-in", None},
	{"POST", "/sign-out", None},
	{"GET", "/", Viewer},
	{"GET", "/group", Viewer},
	{"GET", "/ack", Operator}, // so that a link in a message leads through the sign-in
	{"POST", "/ack", Operator},
	{"POST", "/ack-end", Operator},
	{"GET", "/note", Operator},
	{"POST", "/note", Operator},
	{"POST", "/note-remove", Operator},
	{"GET", "/silences", Viewer},
	{"POST", "/silences", Operator},
	{"GET", "/silence-new", Viewer},
	{"POST", "/silence-expire", Operator},
	{"POST", "/silence-extend", Operator},
	{"POST", "/silence-skip", Operator},
	{"POST", "/silence-renew", Operator},
	{"GET", "/notifications", Viewer},
	{"GET", "/report", Viewer},
	{"POST", "/receiver-test", Operator},
	{"GET", "/routing", Viewer},
	{"GET", "/config", Viewer},
	{"POST", "/config-rollback", Admin},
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

	{"GET", ownPath + "/heartbeats", Viewer},
	{"POST", ownPath + "/heartbeats/:name", Ingest},
	{"POST", ownPath + "/heartbeats/:name/forget", Operator},

	// Tocsin's own. A caller that may silence may acknowledge and write notes, so these are as
	// open as silences.
	{"GET", acksPath, Viewer},
	{"POST", acksPath, Operator},
	{"DELETE", acksPath + "/:id", Operator},
	{"GET", notesPath, Viewer},
	{"POST", notesPath, Operator},
	{"DELETE", notesPath + "/:id", Operator},
	{"GET", ownPath + "/openapi.yaml", Viewer},
	{"GET", ownPath + "/status", Viewer},
	{"GET", ownPath + "/config", Viewer},
	{"POST", ownPath + "/config", Admin},
	{"PUT", ownPath + "/config", Admin},
	{"GET", ownPath + "/config/:rev", Viewer},
	{"POST", ownPath + "/config/check", Operator},
	{"POST", ownPath + "/config/plan", Operator},
	{"GET", ownPath + "/config/diff", Viewer},
	{"GET", ownPath + "/config/history", Viewer},
	{"GET", ownPath + "/config/routes", Viewer},
	{"GET", ownPath + "/config/routes/test", Viewer},
	{"GET", ownPath + "/deliveries", Viewer},
	{"GET", ownPath + "/doctor", Operator},
	{"GET", ownPath + "/ledger", Viewer},
	{"GET", ownPath + "/partner/report", Partner},
	{"GET", ownPath + "/raft/peers", Viewer},
	{"POST", ownPath + "/raft/peers", Admin},
	{"DELETE", ownPath + "/raft/peers/:id", Admin},
	{"POST", ownPath + "/raft/peers/:id/promote", Admin},
	{"POST", ownPath + "/raft/peers/:id/demote", Admin},
	{"PUT", ownPath + "/raft/peers/:id/address", Admin},
	{"GET", ownPath + "/raft/autopilot", Viewer},
	{"PUT", ownPath + "/raft/autopilot", Admin},
	{"POST", ownPath + "/raft/admit", Admin},
	{"POST", ownPath + "/raft/join", Admin},
	{"PUT", ownPath + "/raft/join-policy", Admin},
	{"POST", ownPath + "/raft/keys/rotate", Admin},
	{"GET", ownPath + "/raft/security", Viewer},
	{"GET", ownPath + "/raft/tokens", Admin},
	{"POST", ownPath + "/raft/tokens", Admin},
	{"DELETE", ownPath + "/raft/tokens/:id", Admin},
	{"POST", ownPath + "/raft/transfer-leadership", Admin},
	{"POST", ownPath + "/raft/leave", Admin},
	{"GET", ownPath + "/receivers", Viewer},
	{"POST", ownPath + "/receivers/:name/test", Operator},
	{"GET", ownPath + "/report", Viewer},
	{"GET", ownPath + "/snapshot", Admin}, // it holds every secret
	{"POST", ownPath + "/snapshot/restore", Admin},
	{"GET", ownPath + "/snapshot/schedule", Viewer},
	{"PUT", ownPath + "/snapshot/schedule", Admin},
	{"GET", ownPath + "/audit", Operator},
	{"GET", ownPath + "/access", Admin},
	{"PUT", ownPath + "/access", Admin},
	{"GET", ownPath + "/why", Viewer},
	{"GET", ownPath + "/tokens", Admin},
	{"POST", ownPath + "/tokens", Admin},
	{"DELETE", ownPath + "/tokens/:name", Admin},
}

// Need returns the role that a route needs; false if the table has no row for it.
func Need(method, path string) (Role, bool) {
	if len(path) > 1 {
		path = strings.TrimSuffix(path, "/")
	}
	if path == "" {
		path = "/"
	}
	for _, r := range table {
		if r.method == method && r.path == path {
			return r.need, true
		}
	}
	return Admin, false
}

// Routes are all rows of the table, as method, a space and path. It is for tests.
func Routes() []string {
	all := make([]string, 0, len(table))
	for _, r := range table {
		all = append(all, r.method+" "+r.path)
	}
	return all
}

// Role is what somebody may do.
type Role uint8

// The roles. Ingest and Viewer know nothing of each other, Operator is both and
// more, Admin is all.
const (
	// None may ask whether the node lives.
	None Role = iota
	// Ingest posts alerts.
	Ingest
	// Viewer reads.
	Viewer
	// Operator changes silences and acknowledgements, reloads the configuration file and reads the
	// audit.
	Operator
	// Admin changes the configuration, the cluster and the access to it.
	Admin
	// Partner is a partner cluster. It reads this one's report, and nothing else.
	Partner
)

// ErrRole says that a word is no role.
var ErrRole = errors.New("not a role")

var roleNames = [...]string{"none", "ingest", "viewer", "operator", "admin", "partner"} // only read

// ParseRole reads what String writes.
func ParseRole(s string) (Role, error) {
	for i, name := range roleNames {
		if name == s {
			return Role(i), nil
		}
	}
	return None, fmt.Errorf("%q is %w: there are none, ingest, viewer, operator, admin and partner", s, ErrRole)
}

// String is the role's word.
func (r Role) String() string {
	if int(r) >= len(roleNames) {
		return "unknown"
	}
	return roleNames[r]
}

// Allows reports whether r may do what needs need.
func (r Role) Allows(need Role) bool {
	switch need {
	case None:
		return true
	case Partner:
		return r == Partner || r == Admin
	case Ingest, Viewer:
		return r == need || r >= Operator && r <= Admin
	default:
		return r >= need && r <= Admin
	}
}

// MarshalText writes what String writes.
func (r Role) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (r *Role) UnmarshalText(b []byte) error {
	p, err := ParseRole(string(b))
	if err != nil {
		return err
	}
	*r = p
	return nil
}
