package access

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// TokenHeader carries a token if the Authorization header is used for something else.
const TokenHeader = "X-Tocsin-Token"

// caller is the identity of a request.
type caller struct {
	actor model.Actor
	role  Role
	// team is the team of the caller's token, or nil.
	team *config.Team
	// anonymous is set if the caller has no credentials and is not on a trusted local connection.
	anonymous bool
}

// attach returns a copy of ctx that carries the caller.
func (c *caller) attach(ctx context.Context) context.Context {
	if c.team != nil {
		ctx = context.WithValue(ctx, teamKey{}, c.team)
	}
	return WithRole(WithActor(ctx, c.actor), c.role)
}

// isTokenless reports whether the caller is identified only by its address: it is anonymous, or
// local over loopback.
func (c *caller) isTokenless() bool { return c.anonymous || c.actor.Name == Local }

// Peer holds the credentials of a client of the admin socket.
type Peer struct {
	// UID is the user ID, or -1 if it is unknown.
	UID int
}

type peerKey struct{}

// WithPeer marks ctx as the context of a connection to the admin socket.
func WithPeer(ctx context.Context, p Peer) context.Context {
	return context.WithValue(ctx, peerKey{}, p)
}

// forwardingHeaders are the headers by which proxies mark a forwarded request.
var forwardingHeaders = [...]string{
	"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Forwarded-Server", "X-Real-Ip", "Via",
}

// identifyByAddress returns the caller of a request without credentials: an admin on the node's own
// machine, and otherwise anonymous.
func (g *Gate) identifyByAddress(r *http.Request, n *snapshot) caller {
	if p, ok := r.Context().Value(peerKey{}).(Peer); ok {
		name := "unix"
		if p.UID >= 0 {
			name += ":" + strconv.Itoa(p.UID)
		}
		return caller{actor: model.Actor{Name: name}, role: Admin}
	}
	if !n.policy.LoopbackOff && isLocal(r) {
		return caller{actor: model.Actor{Name: Local}, role: Admin}
	}
	return caller{actor: model.Actor{Name: Anonymous, Address: remoteHost(r)}, role: n.policy.Anonymous, anonymous: true}
}

// isLocal reports whether a request comes from this machine. The connection must come from a
// loopback address, and nothing may suggest a proxy or DNS rebinding:
//
//   - The request has no forwarding header.
//   - It does not use HTTP/1.0. By default nginx proxies with HTTP/1.0, adds no header, and
//     sets Host to the upstream address.
//   - Host is a loopback name. After DNS rebinding it is the attacker's name, and behind a
//     TCP proxy it is the machine's.
func isLocal(r *http.Request) bool {
	if !r.ProtoAtLeast(1, 1) {
		return false
	}
	for _, h := range forwardingHeaders {
		if r.Header.Get(h) != "" {
			return false
		}
	}
	ip := net.ParseIP(remoteHost(r))
	return ip != nil && ip.IsLoopback() && isLoopback(r.Host)
}

func isLoopback(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.Trim(host, "[]")
	if ip := net.ParseIP(host); ip != nil {
		return ip.IsLoopback()
	}
	return strings.EqualFold(host, "localhost")
}

// remoteHost returns the IP address of the client, or "" on the admin socket.
func remoteHost(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return ""
	}
	return host
}

// credential holds the credentials of a request.
type credential struct {
	// secret is the token secret that was presented, or empty.
	secret string
	// user is a basic-auth user whose password exporter-toolkit has checked, or empty.
	user string
}

// credentialOf returns the credentials of r. With basic authentication the password is taken as a
// token, whatever the user name, unless the name is a user of the web configuration.
func (g *Gate) credentialOf(r *http.Request) credential {
	var c credential
	scheme, value, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case strings.EqualFold(scheme, "Bearer"):
		c.secret = strings.TrimSpace(value)
	case strings.EqualFold(scheme, "Basic"):
		user, password, ok := r.BasicAuth()
		switch {
		case !ok:
		case g.basicAuth.has(user):
			c.user = user
		default:
			c.secret = password
		}
	}
	if own := r.Header.Get(TokenHeader); own != "" {
		c.secret = own
	}
	return c
}

// The names of actors without credentials.
const (
	// Local is the actor of a request from the node's own machine.
	Local = "local"
	// Anonymous is the actor of any other request.
	Anonymous = "anonymous"
)

// SignedIn returns the name of the actor's token or user, or "" if the actor has no credentials.
func SignedIn(a model.Actor) string {
	kind, name, _ := strings.Cut(a.Name, ":")
	if kind != "token" && kind != "user" {
		return ""
	}
	return name
}

type actorKey struct{}

// WithActor returns a copy of ctx that carries a.
func WithActor(ctx context.Context, a model.Actor) context.Context {
	return context.WithValue(ctx, actorKey{}, a)
}

// Actor returns the actor in ctx. The zero Actor stands for Tocsin itself.
func Actor(ctx context.Context) model.Actor {
	a, _ := ctx.Value(actorKey{}).(model.Actor)
	return a
}

type roleKey struct{}

// WithRole returns a copy of ctx that carries the caller's role.
func WithRole(ctx context.Context, r Role) context.Context {
	return context.WithValue(ctx, roleKey{}, r)
}

// May reports whether the caller in ctx has the permissions of need. A team's admin is not an admin
// of the cluster. The web UI uses May to hide actions; the Gate enforces access.
func May(ctx context.Context, need Role) bool {
	r, _ := ctx.Value(roleKey{}).(Role)
	return r.Allows(need) && (need != Admin || TeamOf(ctx) == nil)
}

// teamRoutes lists the routes, beyond a viewer's, that a team's token may use if it has the
// required role. Each of them keeps its changes within TeamOf. A new route is closed to teams until
// it is listed here.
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

// resolveTeam replaces the name of the caller's team with its configuration. It returns an error if
// the team does not exist, or if the route is closed to teams.
func (g *Gate) resolveTeam(who *caller, need requirement) *model.Error {
	if who.team == nil || need.role == None || need.role == Viewer {
		return nil
	}
	t := g.teams()[who.team.Name]
	switch {
	case !need.openToTeams:
		return TeamError(who.team, "this request affects the whole cluster")
	case t == nil:
		return TeamError(who.team, config.ExtensionsFile+" has no such team")
	}
	who.team = t
	return nil
}

// TeamError returns the error for a request that reaches beyond the caller's team. detail completes
// the message.
func TeamError(t *config.Team, detail string) *model.Error {
	return &model.Error{
		Kind: model.ErrPermissionDenied, Cause: reason(reasonRole),
		Message: fmt.Sprintf("this token is for the team %s, and %s", t.Name, detail), Hint: "see `tocsin help teams`",
	}
}

type teamKey struct{}

// TeamOf returns the team of the request's token, or nil. On routes that need only Viewer, only its
// Name is set.
func TeamOf(ctx context.Context) *config.Team {
	t, _ := ctx.Value(teamKey{}).(*config.Team)
	return t
}

// TeamName returns the name of the team of the request's token, or "".
func TeamName(ctx context.Context) string {
	if t := TeamOf(ctx); t != nil {
		return t.Name
	}
	return ""
}

// CheckReceiverTest returns an error if the caller belongs to a team that does not own the
// receiver.
func CheckReceiverTest(ctx context.Context, receiver string) error {
	if t := TeamOf(ctx); t != nil && !t.Owns(receiver) {
		return TeamError(t, "the names of its receivers begin with "+t.Name+"/")
	}
	return nil
}
