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
	// Posters records who posts alerts. It is optional.
	Posters    *PosterLog
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Gate authenticates requests, and admits those whose caller has the role that the route requires.
// It is safe for concurrent use after Bind has returned.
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
	// refusedPosts counts the rejected requests that posted alerts.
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

// Bind looks up the requirements of the routes. It must be called before the first request.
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
		need, routed := g.requirements[c.Request().Method+" "+c.Path()]
		if !routed {
			return next(c)
		}
		who, err := g.admit(c.Request(), need)
		ctx := who.attach(c.Request().Context())
		if need.role != Ingest { // posting alerts writes no replicated state, and must stay cheap
			ctx = context.WithValue(ctx, admissionKey{}, admission{g, c.Request(), need})
		}
		c.SetRequest(c.Request().WithContext(ctx))
		if err != nil {
			c.Set(signInKey, need.webUI && strings.Contains(c.Request().Header.Get("Accept"), "text/html"))
			g.reject(c, who, err)
			if need.role == Ingest {
				g.refusedPosts.WithLabelValues(reasonOf(err)).Inc()
				g.posters.recordRejected(remoteHost(c.Request()), reasonOf(err))
			}
			return err
		}
		if need.role == Ingest {
			g.posters.recordAccepted(remoteHost(c.Request()), &who)
		}
		return next(c)
	}
}

// admit identifies the caller of r and checks it against the route's requirement.
func (g *Gate) admit(r *http.Request, need requirement) (caller, *model.Error) {
	n := g.store.current()
	who, err := g.identify(r, n, need)
	if err != nil {
		return who, err
	}
	role := need.effectiveRole(who.role, who.anonymous)
	switch {
	case role.Allows(need.role):
		denied := g.resolveTeam(&who, need)
		return who, denied
	case who.anonymous:
		return who, noTokenError(need, len(n.byID) > 0, n.policy.LoopbackOff)
	default:
		return who, wrongRoleError(role, need.role)
	}
}

// identify returns the caller of r. As long as the cluster has no tokens, it ignores any token in
// the request, as Alertmanager does.
func (g *Gate) identify(r *http.Request, n *snapshot, need requirement) (caller, *model.Error) {
	who := g.identifyByAddress(r, n)
	given := g.credentialOf(r)
	if given.user != "" {
		who.actor.Name = "user:" + given.user
		if who.anonymous {
			who.role, who.anonymous = Operator, false
		}
	}
	if len(n.byID) == 0 {
		return who, nil
	}
	t, err := g.findToken(r, n, need, given.secret)
	if t == nil && err == nil {
		return who, nil
	}
	if err == nil {
		who.actor.Name = "token:" + t.Name
		who.role, who.anonymous = t.Role, false
		if t.Team != "" {
			who.team = &config.Team{Name: t.Team}
		}
		return who, nil
	}
	denied := badTokenError(err)
	if need.role == None || need.role == Ingest && n.policy.Anonymous.Allows(Ingest) {
		// If anonymous requests may post alerts, an expired token must not cause alerts to be lost.
		g.refused.WithLabelValues(reasonOf(denied)).Inc()
		who.actor.Name = Anonymous
		who.role, who.anonymous = n.policy.Anonymous, true
		return who, nil
	}
	if !g.failures.allow(remoteHost(r)) {
		return who, throttledError()
	}
	return who, denied
}

// findToken returns the token for a secret or, in the web UI, for the session cookie. It returns
// nil if the request has neither. An expired session is not an error: the browser is simply signed
// out.
func (g *Gate) findToken(r *http.Request, n *snapshot, need requirement, secret string) (*Token, error) {
	switch {
	case secret != "":
		return g.store.find(n, secret)
	case need.webUI:
		return g.store.sessionToken(n, r, g.newCookie(r).Name), nil
	default:
		return nil, nil
	}
}

// reject counts and logs a denied request, and sets the response headers.
func (g *Gate) reject(c echo.Context, who caller, r *model.Error) {
	g.refused.WithLabelValues(reasonOf(r)).Inc()
	h := c.Response().Header()
	if r.Kind == model.ErrUnauthenticated && !OffersSignIn(c) {
		h.Add("WWW-Authenticate", `Basic realm="Tocsin: the password is a token", charset="UTF-8"`)
		h.Add("WWW-Authenticate", `Bearer realm="Tocsin"`)
	}
	respond.SetRetryAfter(c.Response(), r)
	// A challenge for a token is routine, so it is not logged.
	isChallenge := reasonOf(r) == reasonNoToken && r.Kind != model.ErrPermissionDenied
	if !isChallenge && g.logThrottle.allow(who.actor.Address) {
		g.logger.Warn("Request denied", "method", c.Request().Method, "path", c.Path(),
			"who", who.actor.Name, "from", remoteHost(c.Request()), "reason", reasonOf(r))
	}
}

const signInKey = "access.signIn"

// OffersSignIn reports whether the gate has rejected a browser's request for the web UI. The
// response should then be the sign-in form.
func OffersSignIn(c echo.Context) bool {
	offer, _ := c.Get(signInKey).(bool)
	return offer
}
