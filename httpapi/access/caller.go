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

// TokenHeader carries a token where the header Authorization has another use.
const TokenHeader = "X-Tocsin-Token"

// caller is who asks.
type caller struct {
	actor model.Actor
	role  Role
	// team is the one that the token is bound to; nil: none.
	team *config.Team
	// stranger: nobody in particular.
	stranger bool
}

// in is ctx with the caller in it.
func (c *caller) in(ctx context.Context) context.Context {
	if c.team != nil {
		ctx = context.WithValue(ctx, teamKey{}, c.team)
	}
	return WithRole(WithActor(ctx, c.actor), c.role)
}

// tokenless reports whether nothing but the place says who asks: he is nobody in
// particular, or somebody on this machine by loopback.
func (c *caller) tokenless() bool { return c.stranger || c.actor.Name == Local }

// Peer is what the kernel says of the other end of the admin socket.
type Peer struct {
	// UID is the user's number, -1 if it is not known.
	UID int
}

type peerKey struct{}

// WithPeer is the context of a connection to the admin socket.
func WithPeer(ctx context.Context, p Peer) context.Context {
	return context.WithValue(ctx, peerKey{}, p)
}

// forwarding are the headers by which proxies say that a request is not their
// own.
var forwarding = [...]string{
	"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Forwarded-Server", "X-Real-Ip", "Via",
}

// byPlace identifies a caller by address: local on the node's own machine, otherwise
// anonymous.
func (g *Gate) byPlace(r *http.Request, n *known) caller {
	if p, ok := r.Context().Value(peerKey{}).(Peer); ok {
		name := "unix"
		if p.UID >= 0 {
			name += ":" + strconv.Itoa(p.UID)
		}
		return caller{actor: model.Actor{Name: name}, role: Admin}
	}
	if !n.policy.LoopbackOff && local(r) {
		return caller{actor: model.Actor{Name: Local}, role: Admin}
	}
	return caller{actor: model.Actor{Name: Anonymous, Address: address(r)}, role: n.policy.Anonymous, stranger: true}
}

// local reports whether a request comes from this machine. What is looked at is
// the peer of the connection; a forwarding header only ever says no, because then
// the peer is a proxy that speaks for somebody else. So does HTTP/1.0, which is
// what nginx speaks to what is behind it unless it is configured otherwise: without a
// header of its own, and asking for the address that it was given. The host asked
// for must be loopback, too: a web page whose name was made to point to 127.0.0.1
// has its own name there, and a proxy that only moves bytes has the machine's.
func local(r *http.Request) bool {
	if !r.ProtoAtLeast(1, 1) {
		return false
	}
	for _, h := range forwarding {
		if r.Header.Get(h) != "" {
			return false
		}
	}
	ip := net.ParseIP(address(r))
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

// address is the host that the connection comes from.
func address(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return ""
	}
	return host
}

// credential is what a request brings to say who asks.
type credential struct {
	// secret is that of a token, or what was given for it; empty: none.
	secret string
	// user is one of the web configuration's, and exporter-toolkit has checked the password.
	user string
}

// credentialOf reads a request's. A browser asks its user for a name and a
// password: the password is the token, whatever the name, unless the node has
// users of its own, whose passwords were checked before.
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
		case g.users.has(user):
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

// The names of actors that have no name of their own.
const (
	// Local is whoever works on the node's own machine.
	Local = "local"
	// Anonymous is whoever gave no name.
	Anonymous = "anonymous"
)

// SignedIn is the name of who asks, of a token or a user; empty if nothing but the place
// says who it is.
func SignedIn(a model.Actor) string {
	kind, name, _ := strings.Cut(a.Name, ":")
	if kind != "token" && kind != "user" {
		return ""
	}
	return name
}

type actorKey struct{}

// WithActor is ctx with who asks in it.
func WithActor(ctx context.Context, a model.Actor) context.Context {
	return context.WithValue(ctx, actorKey{}, a)
}

// Actor is who asks; without a name where nobody does, and the program acts by
// itself.
func Actor(ctx context.Context) model.Actor {
	a, _ := ctx.Value(actorKey{}).(model.Actor)
	return a
}

type roleKey struct{}

// WithRole is ctx with what who asks may do in it.
func WithRole(ctx context.Context, r Role) context.Context {
	return context.WithValue(ctx, roleKey{}, r)
}

// May reports whether who asks has the role need, or more: pages offer only what is
// allowed. It is the routes' rows that refuse. A team's admin is none of the cluster.
func May(ctx context.Context, need Role) bool {
	r, _ := ctx.Value(roleKey{}).(Role)
	return r.Allows(need) && (need != Admin || TeamOf(ctx) == nil)
}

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
func (g *Gate) bind(who *caller, need need) *model.Error {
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

// NotTheTeams refuses what is beyond a team; detail ends the sentence.
func NotTheTeams(t *config.Team, detail string) *model.Error {
	return &model.Error{
		Kind: model.ErrPermissionDenied, Cause: reason(reasonRole),
		Message: fmt.Sprintf("this token is for the team %s, and %s", t.Name, detail), Hint: "see `tocsin help teams`",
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

// MayTest refuses a team's test of a receiver that is not in its file. The error is a *model.Error.
func MayTest(ctx context.Context, receiver string) error {
	if t := TeamOf(ctx); t != nil && !t.Owns(receiver) {
		return NotTheTeams(t, "the names of its receivers begin with "+t.Name+"/")
	}
	return nil
}
