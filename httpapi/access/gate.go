package access

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/respond"
)

// Options configures a Gate. Store and Now are required.
type Options struct {
	Store *Store
	// Teams returns the teams of the active configuration. It is required if any token belongs to a
	// team.
	Teams func() config.Teams
	// WebConfigFile is the path of exporter-toolkit's configuration, or empty. The toolkit checks
	// the passwords of its users before a request reaches the gate.
	WebConfigFile string
	// Prefix is the route prefix, without a trailing slash.
	Prefix string
	// CookieDomain is the domain whose hosts share the session cookie. If it is empty, the cookie
	// is valid only for the requested host.
	CookieDomain string
	// Posters records the addresses that post alerts. It is optional.
	Posters    *PosterLog
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Gate authenticates requests, and admits a request if its caller has the role that the route
// requires. It is safe for concurrent use after Bind has returned.
type Gate struct {
	teams        func() config.Teams
	store        *Store
	basicAuth    basicAuthUsers
	prefix       string
	cookieDomain string
	logger       *slog.Logger
	failures     *throttle
	logThrottle  *throttle
	refused      *prometheus.CounterVec
	posters      *PosterLog
	// refusedPosts counts the rejected POSTs of alerts.
	refusedPosts *prometheus.CounterVec
	requirements map[string]requirement
}

// NewGate returns a Gate and registers its metrics.
func NewGate(o Options) *Gate {
	if o.Registerer != nil {
		o.Registerer.MustRegister(expiryCollector{o.Store})
	}
	g := &Gate{
		store: o.Store, teams: o.Teams, posters: o.Posters, basicAuth: basicAuthUsers{o.WebConfigFile}, logger: o.Logger,
		prefix: o.Prefix, cookieDomain: strings.ToLower(strings.TrimPrefix(o.CookieDomain, ".")),
		failures: newThrottle(o.Now), logThrottle: newThrottle(o.Now), requirements: map[string]requirement{},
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

// Bind looks up and stores the requirement of each route. It must be called before the first
// request.
func (g *Gate) Bind(routes []*echo.Route) {
	for _, r := range routes {
		g.requirements[r.Method+" "+r.Path] = requirementOf(r.Method, strings.TrimPrefix(r.Path, g.prefix))
	}
}

// Routed reports whether the request matches a route.
func (g *Gate) Routed(c echo.Context) bool {
	_, ok := g.requirements[c.Request().Method+" "+c.Path()]
	return ok
}

// Middleware authorizes each request and stores the caller in its context. It must run after
// routing. Requests without a route are passed on, for the router to reject.
func (g *Gate) Middleware(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		required, routed := g.requirements[c.Request().Method+" "+c.Path()]
		if !routed {
			return next(c)
		}
		identity, err := g.admit(c.Request(), required)
		ctx := identity.attach(c.Request().Context())
		if required.role != Ingest { // posting alerts writes no replicated state, and must stay cheap
			ctx = context.WithValue(ctx, admissionKey{}, admission{g, c.Request(), required})
		}
		c.SetRequest(c.Request().WithContext(ctx))
		if err != nil {
			c.Set(signInKey, required.webUI && strings.Contains(c.Request().Header.Get("Accept"), "text/html"))
			g.reject(c, identity, err)
			if required.role == Ingest {
				g.refusedPosts.WithLabelValues(reasonOf(err)).Inc()
				g.posters.recordRejected(remoteHost(c.Request()), reasonOf(err))
			}
			return err
		}
		if required.role == Ingest {
			g.posters.recordAccepted(remoteHost(c.Request()), &identity)
		}
		return next(c)
	}
}

// admit identifies the caller of r and checks it against the route's requirement.
func (g *Gate) admit(r *http.Request, required requirement) (caller, *model.Error) {
	snap := g.store.current()
	identity, err := g.identify(r, snap, required)
	if err != nil {
		return identity, err
	}
	role := required.effectiveRole(identity.role, identity.anonymous)
	switch {
	case role.Allows(required.role):
		denied := g.resolveTeam(&identity, required)
		return identity, denied
	case identity.anonymous:
		return identity, noTokenError(required, len(snap.byID) > 0, snap.policy.LoopbackOff)
	default:
		return identity, wrongRoleError(role, required.role)
	}
}

// identify returns the caller of r. As long as the cluster has no tokens, it ignores any token in
// the request, as Alertmanager does.
func (g *Gate) identify(r *http.Request, snap *snapshot, required requirement) (caller, *model.Error) {
	identity := g.identifyByAddress(r, snap)
	creds := g.credentialOf(r)
	if creds.user != "" {
		identity.actor.Name = "user:" + creds.user
		if identity.anonymous {
			identity.role, identity.anonymous = Operator, false
		}
	}
	if len(snap.byID) == 0 {
		return identity, nil
	}
	t, err := g.findToken(r, snap, required, creds.secret)
	if t == nil && err == nil {
		return identity, nil
	}
	if err == nil {
		identity.actor.Name = "token:" + t.Name
		identity.role, identity.anonymous = t.Role, false
		if t.Team != "" {
			identity.team = &config.Team{Name: t.Team}
		}
		return identity, nil
	}
	denied := badTokenError(err)
	if required.role == None || required.role == Ingest && snap.policy.Anonymous.Allows(Ingest) {
		// If anonymous requests may post alerts, an expired token must not cause alerts to be lost.
		g.refused.WithLabelValues(reasonOf(denied)).Inc()
		identity.actor.Name = Anonymous
		identity.role, identity.anonymous = snap.policy.Anonymous, true
		return identity, nil
	}
	if !g.failures.allow(remoteHost(r)) {
		return identity, throttledError()
	}
	return identity, denied
}

// findToken returns the token for a secret or, in the web UI, for the session cookie. It returns
// nil if the request has neither. An expired session is not an error: the browser is simply signed
// out.
func (g *Gate) findToken(r *http.Request, snap *snapshot, required requirement, secret string) (*Token, error) {
	switch {
	case secret != "":
		return g.store.find(snap, secret)
	case required.webUI:
		return g.store.sessionToken(snap, r, g.newCookie(r).Name), nil
	default:
		return nil, nil
	}
}

// reject counts and logs a denied request, and sets the response headers.
func (g *Gate) reject(c echo.Context, identity caller, r *model.Error) {
	g.refused.WithLabelValues(reasonOf(r)).Inc()
	h := c.Response().Header()
	if r.Kind == model.ErrUnauthenticated && !OffersSignIn(c) {
		h.Add("WWW-Authenticate", `Basic realm="Tocsin: the password is a token", charset="UTF-8"`)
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

const signInKey = "access.signIn"

// OffersSignIn reports whether the gate has rejected a browser's request for the web UI. The
// response should then be the sign-in form.
func OffersSignIn(c echo.Context) bool {
	offer, _ := c.Get(signInKey).(bool)
	return offer
}
