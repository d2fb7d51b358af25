package access

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/respond"
)

// Options configures a Gate. Router, Store and Now are required.
type Options struct {
	// Router has the policy of each route.
	Router *Router
	Store  *Store
	// Teams returns the teams of the active configuration. It is required if any token belongs to a
	// team.
	Teams func() config.Teams
	// WebConfigFile is the path of exporter-toolkit's configuration, or empty. The toolkit checks
	// the passwords of its users before a request reaches the gate.
	WebConfigFile string
	// CookieDomain is the domain whose hosts share the session cookie. If it is empty, the cookie
	// is valid only for the requested host.
	CookieDomain string
	// ExternalURL is the URL at which browsers reach the node. Signing in with a provider needs it.
	ExternalURL *url.URL
	// HasSidecar is set in a pod, where a container without a token may have to request reloads.
	HasSidecar bool
	// Posters records the addresses that post alerts. It is optional.
	Posters    *PosterLog
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Gate authenticates requests, and admits a request if its caller satisfies the policy of the
// route. It is safe for concurrent use.
type Gate struct {
	router       *Router
	teams        func() config.Teams
	store        *Store
	basicAuth    basicAuthUsers
	cookieDomain string
	externalURL  *url.URL
	hasSidecar   bool
	hasSocket    atomic.Bool
	logger       *slog.Logger
	failures     *throttle
	logThrottle  *throttle
	refused      *prometheus.CounterVec
	posters      *PosterLog
	// refusedPosts counts the rejected POSTs of alerts.
	refusedPosts *prometheus.CounterVec
}

// NewGate returns a Gate and registers its metrics.
func NewGate(o Options) *Gate {
	if o.Registerer != nil {
		o.Registerer.MustRegister(expiryCollector{o.Store})
	}
	g := &Gate{
		store: o.Store, teams: o.Teams, posters: o.Posters, basicAuth: basicAuthUsers{o.WebConfigFile}, logger: o.Logger,
		externalURL: o.ExternalURL, cookieDomain: strings.ToLower(strings.TrimPrefix(o.CookieDomain, ".")),
		failures: newThrottle(o.Now), logThrottle: newThrottle(o.Now), router: o.Router, hasSidecar: o.HasSidecar,
		refused: promauto.With(o.Registerer).NewCounterVec(prometheus.CounterOpts{
			Name: "tocsin_http_access_refused_total",
			Help: "Total number of requests that were rejected, or treated as anonymous because of an invalid token, by reason.",
		}, []string{"reason"}),
		refusedPosts: promauto.With(o.Registerer).NewCounterVec(prometheus.CounterOpts{
			Name: "tocsin_alert_posts_refused_total",
			Help: "Alert POSTs that were refused because of the token or role, by reason.",
		}, []string{"reason"}),
	}
	for _, reason := range reasons {
		g.refusedPosts.WithLabelValues(reason) // start at 0, so that rate() sees the first rejection
	}
	return g
}

// AnnounceSocket lets the hints of denials recommend the admin socket.
func (g *Gate) AnnounceSocket() { g.hasSocket.Store(true) }

// Middleware authorizes each request and stores the caller in its context. It must run after
// routing. Requests without a route are passed on, for the router to reject.
func (g *Gate) Middleware(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		policy, routed := g.router.PolicyOf(c)
		if !routed {
			return next(c)
		}
		identity, err := g.admit(c.Request(), policy)
		ctx := identity.attach(c.Request().Context())
		if policy.RequiredRole() != Ingest { // posting alerts writes no replicated state, and must stay cheap
			ctx = context.WithValue(ctx, admissionKey{}, admission{g, c.Request(), policy, identity.scope})
		}
		c.SetRequest(c.Request().WithContext(ctx))
		if err != nil {
			c.Set(signInKey, policy.WebUI && isNavigation(c.Request()))
			g.reject(c, identity, err)
			if policy.RequiredRole() == Ingest {
				g.refusedPosts.WithLabelValues(reasonOf(err)).Inc()
				g.posters.recordRejected(remoteHost(c.Request()), reasonOf(err))
			}
			return err
		}
		return next(c)
	}
}

// admit identifies the caller of r and checks it against the route's policy.
func (g *Gate) admit(r *http.Request, policy Policy) (caller, *model.Error) {
	snap := g.store.current()
	identity, denied := g.identify(r, snap, policy)
	if denied != nil {
		return identity, denied
	}
	if identity.anonymous && policy.OpenToLocal && g.admitsAsLocal(r, snap) {
		// Sidecars have no token, and a reload only applies the node's own files.
		return caller{actor: model.Actor{Name: Local}, grants: []grant{{role: Operator}}}, nil
	}
	teams, ok := policy.match(identity.grants, identity.anonymous)
	switch {
	case ok:
		identity.scope, denied = g.resolveScope(teams, policy)
		return identity, denied
	case identity.hasUnknownSecret && !g.failures.allow(remoteHost(r)):
		// The tokens of tocsin.yml need no prefix, so this may be a guess.
		return identity, throttledError()
	case identity.anonymous:
		return identity, anonymousError(identity, policy, snap, g.hasSocket.Load())
	default:
		return identity, wrongRoleError(identity, policy.RequiredRole())
	}
}

// identify returns the caller of r.
func (g *Gate) identify(r *http.Request, snap *snapshot, policy Policy) (caller, *model.Error) {
	identity := identifyByConnection(r, snap)
	creds := g.credentialOf(r)
	found, denied := g.findToken(r, snap, policy, creds)
	if found == nil && denied == nil {
		found, denied = g.findPerson(r, snap, policy, creds)
	}
	switch {
	case found != nil:
		found.actor.Address = identity.actor.Address
		return *found, nil
	case denied != nil && policy.isOpenToAll(snap):
		// If anonymous requests may post alerts, an expired token must not cause alerts to be lost.
		g.refused.WithLabelValues(reasonOf(denied)).Inc()
		return anonymousCaller(identity.actor.Address, snap), nil
	case denied != nil && !g.failures.allow(remoteHost(r)):
		return identity, throttledError()
	case denied != nil:
		return identity, denied
	case creds.user != "":
		identity.actor.Name = model.UserPrefix + creds.user
		if identity.anonymous {
			identity.grants, identity.anonymous = []grant{{role: Operator}}, false
		}
	case creds.mayBeForProxy && snap.hasTokens():
		// The secret may be a token that was removed from tocsin.yml. It must not give the admin role
		// on the admin socket.
		identity = anonymousCaller(identity.actor.Address, snap)
		identity.hasUnknownSecret = true
	}
	return identity, nil
}

// findToken returns the caller for a secret or, in the web UI, for a token's session cookie. It
// returns nil if the request has neither. An expired session is not an error: the browser is simply
// signed out.
//
// As long as the cluster has no tokens, any token in the request is ignored, as in Alertmanager. An
// unknown bearer token or password without Tocsin's prefix is always ignored, because proxies pass on
// their own.
func (g *Gate) findToken(r *http.Request, snap *snapshot, policy Policy, creds credential) (*caller, *model.Error) {
	if !snap.hasTokens() {
		return nil, nil
	}
	var t *Token
	if creds.secret != "" {
		var err error
		t, err = g.store.find(snap, creds.secret)
		isForTocsin := !creds.mayBeForProxy || strings.HasPrefix(creds.secret, secretPrefix)
		if err != nil && isForTocsin {
			return nil, badTokenError(err)
		}
	}
	if t == nil && policy.WebUI {
		t, _ = g.store.sessionToken(snap, r, g.newCookie(r).Name)
	}
	if t == nil {
		return nil, nil
	}
	return new(tokenCaller(t)), nil
}

// reject counts and logs a denied request, and sets the response headers.
func (g *Gate) reject(c echo.Context, identity caller, r *model.Error) {
	g.refused.WithLabelValues(reasonOf(r)).Inc()
	h := c.Response().Header()
	if r.Kind == model.ErrUnauthenticated && !OffersSignIn(c) {
		// A browser would ask for a password, and keep sending it after a sign-out.
		if !isNavigation(c.Request()) {
			h.Add("WWW-Authenticate", `Basic realm="Tocsin: the password is a token", charset="UTF-8"`)
		}
		h.Add("WWW-Authenticate", `Bearer realm="Tocsin"`)
	}
	respond.SetRetryAfter(c.Response(), r)
	// A challenge for a token is a normal part of authentication, so it is not logged.
	isChallenge := reasonOf(r) == reasonNoToken && r.Kind != model.ErrPermissionDenied
	if !isChallenge && g.logThrottle.allow(identity.actor.Address) {
		g.logger.Warn("Request denied", "method", c.Request().Method, "path", c.Path(),
			"who", identity.actor.Name, "from", remoteHost(c.Request()), "reason", reasonOf(r))
	}
}

// isNavigation reports whether a browser requests a page.
func isNavigation(r *http.Request) bool { return strings.Contains(r.Header.Get("Accept"), "text/html") }

// AnonymousMay reports whether a request without credentials has the role. ctx must be a request's.
func AnonymousMay(ctx context.Context, role Role) bool {
	a, ok := ctx.Value(admissionKey{}).(admission)
	return ok && a.gate.store.AnonymousRole().Allows(role)
}

const signInKey = "access.signIn"

// OffersSignIn reports whether the gate has rejected a browser's request for the web UI. The
// response should then be the sign-in form.
func OffersSignIn(c echo.Context) bool {
	offer, _ := c.Get(signInKey).(bool)
	return offer
}
