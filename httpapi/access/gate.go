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
	"tocsin/httpapi/answer"
)

// Options are what a Gate is made of; Keys and Now are needed.
type Options struct {
	Keys *Keys
	// Teams are those of the running configuration; needed if a token has one.
	Teams func() config.Teams
	// WebConfigFile is exporter-toolkit's file, whose users have been checked
	// before; may be empty.
	WebConfigFile string
	// Prefix is the route prefix, without a slash at its end.
	Prefix string
	// CookieDomain is the domain whose hosts all get the cookie of a sign-in; empty: only
	// the host that was asked.
	CookieDomain string
	// Posts remembers who posts alerts without a token; nil: nobody does.
	Posts      *Posts
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Gate lets requests through whose caller has the role that their route needs.
// It is safe for concurrent use once it is bound.
type Gate struct {
	teams    func() config.Teams
	keys     *Keys
	users    users
	prefix   string
	domain   string
	logger   *slog.Logger
	failures *throttle
	said     *throttle
	refused  *prometheus.CounterVec
	posts    *Posts
	// lost counts the posts of alerts among the refused.
	lost  *prometheus.CounterVec
	needs map[string]need
}

// NewGate makes a gate.
func NewGate(o Options) *Gate {
	if o.Registerer != nil {
		o.Registerer.MustRegister(expiries{o.Keys})
	}
	g := &Gate{
		keys: o.Keys, teams: o.Teams, posts: o.Posts, users: users{o.WebConfigFile}, prefix: o.Prefix, domain: strings.ToLower(strings.TrimPrefix(o.CookieDomain, ".")), logger: o.Logger,
		failures: newThrottle(o.Now), said: newThrottle(o.Now), needs: map[string]need{},
		refused: promauto.With(o.Registerer).NewCounterVec(prometheus.CounterOpts{
			Name: "tocsin_http_access_refused_total",
			Help: "Requests that were refused, or that were taken for an unknown caller's because of a bad token, by reason.",
		}, []string{"reason"}),
		lost: promauto.With(o.Registerer).NewCounterVec(prometheus.CounterOpts{
			Name: "tocsin_alert_posts_refused_total",
			Help: "Alert POSTs that were refused because of the token or role, by reason.",
		}, []string{"reason"}),
	}
	for _, reason := range reasons {
		g.lost.WithLabelValues(reason) // so that the first refusal is an increase
	}
	return g
}

// Bind gives the gate the routes. Call it before the first request.
func (g *Gate) Bind(routes []*echo.Route) {
	for _, r := range routes {
		g.needs[r.Method+" "+r.Path] = needOf(r.Method, strings.TrimPrefix(r.Path, g.prefix))
	}
}

// Unlisted are the routes that have no row in the table, as method and path.
func (g *Gate) Unlisted(routes []*echo.Route) []string {
	var out []string
	for _, r := range routes {
		path := strings.TrimPrefix(r.Path, g.prefix)
		if _, ok := Need(r.Method, path); !ok {
			out = append(out, r.Method+" "+path)
		}
	}
	return out
}

// Routed reports whether the request matches a route.
func (g *Gate) Routed(c echo.Context) bool {
	_, ok := g.needs[c.Request().Method+" "+c.Path()]
	return ok
}

// Middleware is what each request meets behind the router. What has no route is
// left to the router's own answer.
func (g *Gate) Middleware(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		need, routed := g.needs[c.Request().Method+" "+c.Path()]
		if !routed {
			return next(c)
		}
		who, err := g.admit(c.Request(), need)
		ctx := who.in(c.Request().Context())
		if need.role != Ingest { // posting alerts writes no replicated state, and must stay cheap
			ctx = context.WithValue(ctx, admissionKey{}, admission{g, c.Request(), need})
		}
		c.SetRequest(c.Request().WithContext(ctx))
		if err != nil {
			c.Set(signInKey, need.page && strings.Contains(c.Request().Header.Get("Accept"), "text/html"))
			g.refuse(c, who, err)
			if need.role == Ingest {
				g.lost.WithLabelValues(reasonOf(err)).Inc()
				g.posts.refuse(address(c.Request()), reasonOf(err))
			}
			return err
		}
		if need.role == Ingest {
			g.posts.take(address(c.Request()), &who)
		}
		return next(c)
	}
}

// admit finds out who asks, and whether he may.
func (g *Gate) admit(r *http.Request, need need) (caller, *model.Error) {
	n := g.keys.current()
	who, err := g.identify(r, n, need)
	if err != nil {
		return who, err
	}
	role := need.limit(who.role, who.stranger)
	switch {
	case role.Allows(need.role):
		refusal := g.bind(&who, need)
		return who, refusal
	case who.stranger:
		return who, noToken(need, len(n.byID) > 0, n.policy.LoopbackOff)
	default:
		return who, wrongRole(role, need.role)
	}
}

// identify finds out who asks. Credentials mean something only where there are
// tokens: before that a node takes any, as Alertmanager does.
func (g *Gate) identify(r *http.Request, n *known, need need) (caller, *model.Error) {
	who := g.byPlace(r, n)
	given := g.credentialOf(r)
	if given.user != "" {
		who.actor.Name = "user:" + given.user
		if who.stranger {
			who.role, who.stranger = Operator, false
		}
	}
	if len(n.byID) == 0 {
		return who, nil
	}
	t, err := g.tokenOf(r, n, need, given.secret)
	if t == nil && err == nil {
		return who, nil
	}
	if err == nil {
		who.actor.Name = "token:" + t.Name
		who.role, who.stranger = t.Role, false
		if t.Team != "" {
			who.team = &config.Team{Name: t.Team}
		}
		return who, nil
	}
	refusal := badToken(err)
	if need.role == None || need.role == Ingest && n.policy.Anonymous.Allows(Ingest) {
		// An alert that nobody in particular may post is not lost because the
		// token that came with it has expired.
		g.refused.WithLabelValues(reasonOf(refusal)).Inc()
		who.actor.Name = Anonymous
		who.role, who.stranger = n.policy.Anonymous, true
		return who, nil
	}
	if !g.failures.take(address(r)) {
		return who, throttled()
	}
	return who, refusal
}

// tokenOf returns the token of a secret or, in the web UI, of the browser's session; nil if there is
// neither. An old session is not refused: its browser is not signed in any more.
func (g *Gate) tokenOf(r *http.Request, n *known, need need, secret string) (*Token, error) {
	switch {
	case secret != "":
		return g.keys.find(n, secret)
	case need.page:
		return g.keys.resume(n, r, g.cookie(r).Name), nil
	default:
		return nil, nil
	}
}

func (g *Gate) refuse(c echo.Context, who caller, r *model.Error) {
	g.refused.WithLabelValues(reasonOf(r)).Inc()
	h := c.Response().Header()
	if r.Kind == model.ErrUnauthenticated && !OffersSignIn(c) {
		h.Add("WWW-Authenticate", `Basic realm="Tocsin: the password is a token", charset="UTF-8"`)
		h.Add("WWW-Authenticate", `Bearer realm="Tocsin"`)
	}
	answer.SetRetryAfter(c.Response(), r)
	if reasonOf(r) != reasonNoToken && g.said.take(who.actor.Address) || r.Kind == model.ErrPermissionDenied && g.said.take(who.actor.Address) {
		g.logger.Warn("A request was refused", "method", c.Request().Method, "path", c.Path(),
			"who", who.actor.Name, "from", address(c.Request()), "reason", reasonOf(r))
	}
}

const signInKey = "access.signIn"

// OffersSignIn reports whether the gate has rejected a browser's request for the web UI. The
// response should then be the sign-in form.
func OffersSignIn(c echo.Context) bool {
	offer, _ := c.Get(signInKey).(bool)
	return offer
}
