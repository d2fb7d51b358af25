// Package httpapi is the HTTP side of a node: Alertmanager's API v2 (package
// v2), the calls of its API v1 that are still in use (v1.go), Tocsin's own
// API (package admin), the web pages (package ui), health, metrics and reload. Who
// may ask what is decided by package access, for all of them.
//
// It owns routing, the limits that every request meets (concurrent GETs, time,
// size of bodies and queries, bytes of bodies held at once), cross-origin
// rules, request metrics and the listeners' TLS and authentication, which come
// from exporter-toolkit. It declares what it needs of the rest of the program
// as narrow interfaces and knows neither Raft nor gossip nor the files on disk.
//
// What it keeps:
//
//   - A POST of alerts never waits for the cluster or for a disk: it is
//     answered out of this node's memory, with or without a quorum.
//   - Reads never need a quorum. A write without one is refused at once with
//     503, a sentence that says who leads, and Retry-After (package answer); but
//     silences are taken, for an hour at most.
//   - A write is never decided on stale state (consistency.go).
//   - Connections from the network are bounded (connLimit), and idle ones or slow
//     readers make room for new ones. The admin socket has limits of its own.
//   - Health checks and metrics have no part in the limit on GETs, so that a
//     lot of slow dashboards cannot make a node look dead.
//   - Every metric's labels are bounded: handlers are named by their route.
//   - No answer holds a secret of the configuration.
//   - An acknowledged write is visible on this node at once (I14): writers
//     return only after the local state has applied it.
package httpapi

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/labstack/echo/v4"
	"github.com/labstack/echo/v4/middleware"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/intake"
	"tocsin/httpapi/ui"
	v2 "tocsin/httpapi/v2"
)

// Server answers all HTTP requests of a node. It is made by New and safe for
// concurrent use.
type Server struct {
	opts    Options
	prefix  string
	echo    *echo.Echo
	metrics *metrics
	// handler answers on the network, admin on the admin socket: nothing that is
	// limited there is used up here.
	handler, admin http.Handler
	// connLimit are the connections from the network.
	connLimit *connLimit
	faults    []faultOf
	gate      *access.Gate
	door      *intake.Door
	pages     *ui.Pages
	serving   serving
}

// faultOf says who answers errors below a path.
type faultOf struct {
	below string
	fault echo.HTTPErrorHandler
}

// New makes a server of opts and registers its metrics. Its error is
// ErrOptions, or one of registering.
func New(opts Options) (*Server, error) {
	if err := opts.validate(); err != nil {
		return nil, err
	}
	opts = opts.withDefaults()
	s := &Server{
		opts:    opts,
		prefix:  opts.Web.prefix(),
		echo:    echo.New(),
		metrics: newMetrics(opts.Registerer),
	}
	if err := s.route(); err != nil {
		return nil, fmt.Errorf("make the HTTP server: %w", err)
	}
	limit := newGetLimit(opts.Web.GetConcurrency, s.prefix, opts.Registerer)
	s.handler, s.admin = s.chain(limit), s.chain(limit.apart())
	s.connLimit = newConnLimit(opts.Web.MaxConnections)
	return s, nil
}

// Handler is all of the server but the listeners, their TLS and their users.
func (s *Server) Handler() http.Handler { return s.handler }

// chain puts what every request meets around the router, outermost first: slashes,
// metrics, recovery, bodies, time, GETs, queries.
func (s *Server) chain(limit *getLimit) http.Handler {
	h := boundQuery(s.echo)
	h = limit.wrap(h)
	if d := s.opts.Web.Timeout; d > 0 {
		h = http.TimeoutHandler(h, d, fmt.Sprintf("Exceeded configured timeout of %v.\n", d))
	}
	h = newBodyLimits(s.opts.Web.MaxBodyBytes, s.prefix, s.door.Refused).wrap(h)
	return withoutSlashes(s.prefix, s.metrics.wrap(s.recover(h)))
}

func (s *Server) route() error {
	e := s.echo
	e.HideBanner, e.HidePort = true, true
	e.IPExtractor = echo.ExtractIPDirect()
	e.HTTPErrorHandler = s.fault
	e.Use(s.metrics.note)
	if err := s.useOrigins(); err != nil {
		return err
	}
	e.Use(s.refuseOptions)
	s.gate = access.NewGate(access.Options{
		Keys: s.opts.Keys, WebConfigFile: s.opts.Web.ConfigFile, CookieDomain: s.opts.Web.CookieDomain, Prefix: s.prefix, Posts: s.opts.Posts,
		Teams: s.opts.teams, Now: s.opts.Now, Logger: s.opts.Logger, Registerer: s.opts.Registerer,
	})
	e.Use(s.gate.Middleware, s.catchUp)

	root := e.Group(s.prefix)
	s.routeHealth(root)
	s.routePprof(root)
	if err := s.routeAPIs(root); err != nil {
		return err
	}
	if s.prefix != "" {
		s.routeOutside()
	}
	s.metrics.name(s.prefix, e.Routes())
	s.gate.Bind(e.Routes())
	return nil
}

func (s *Server) routeAPIs(root *echo.Group) error {
	s.door = intake.New(intake.Options{
		Decoder: s.opts.Decoder, Dispatcher: s.opts.Dispatcher, Changes: s.opts.Changes, Config: s.opts.Config,
		Losses: s.opts.Losses, Registerer: s.opts.Registerer, Logger: s.opts.Logger, Now: s.opts.Now,
	})
	two := v2.New(s.opts.v2(s.door))
	one := &apiV1{door: s.door, status: s.opts.Status, config: s.opts.Config, logger: s.opts.Logger}
	own := admin.New(s.opts.admin())
	page, err := ui.New(s.opts.ui(s.gate))
	if err != nil {
		return err
	}
	two.Register(root.Group("/api/v2"))
	one.register(root.Group("/api/v1"))
	own.Register(root.Group(admin.Path))
	page.Register(root)
	s.pages = page
	s.faults = []faultOf{
		{"/api/v2", two.Fault}, {admin.Path, own.Fault},
	}
	return nil
}

// routeOutside leads visitors of the bare host to the prefix, as Alertmanager
// does; nothing else is served outside of it.
func (s *Server) routeOutside() {
	s.echo.GET("/", func(c echo.Context) error { return c.Redirect(http.StatusFound, s.prefix) })
	s.echo.GET(s.prefix, func(c echo.Context) error {
		return c.Redirect(http.StatusMovedPermanently, s.prefix+"/")
	})
}

// fault answers errors in the shape of the API that they belong to.
func (s *Server) fault(err error, c echo.Context) {
	if c.Response().Committed {
		return
	}
	path := below(s.prefix, c.Request().URL.Path)
	for _, f := range s.faults {
		if path == f.below || strings.HasPrefix(path, f.below+"/") {
			f.fault(err, c)
			return
		}
	}
	if no, ok := model.AsError(err); ok && access.OffersSignIn(c) {
		if err = s.pages.Refuse(c, no); err == nil {
			return
		}
	}
	if model.IsTemporary(err) {
		if err = s.pages.Unavailable(c, err); err == nil {
			return
		}
	}
	plainFault(err, c)
}

// corsMaxAge is how long browsers may keep a preflight's answer, in seconds.
const corsMaxAge = 600

// useOrigins decides what web pages of other origins may do: call API v2 if the
// operator's expression matches their origin, and otherwise nothing that
// changes anything. Requests that come from no browser are not concerned.
func (s *Server) useOrigins() error {
	allowed, err := s.opts.Web.origin()
	if err != nil {
		return err
	}
	s.echo.Use(s.refuseForeign)
	if allowed == nil {
		return nil
	}
	s.echo.Use(middleware.CORSWithConfig(middleware.CORSConfig{
		Skipper:         func(c echo.Context) bool { return !s.inV2(c.Request()) },
		AllowOriginFunc: func(origin string) (bool, error) { return allowed.MatchString(origin), nil },
		AllowMethods:    []string{http.MethodGet, http.MethodPost, http.MethodDelete},
		MaxAge:          corsMaxAge,
	}))
	return nil
}

func (s *Server) inV2(r *http.Request) bool {
	return strings.HasPrefix(below(s.prefix, r.URL.Path), "/api/v2/")
}

// refuseForeign keeps pages of other origins from posting forms at this node.
// API v2 needs no such check: it takes JSON only, which browsers do not send to
// another origin without a preflight.
func (s *Server) refuseForeign(next echo.HandlerFunc) echo.HandlerFunc {
	guard := http.NewCrossOriginProtection()
	return func(c echo.Context) error {
		if r := c.Request(); !s.inV2(r) && guard.Check(r) != nil && !s.ownOriginBehindProxy(r) {
			return &model.Error{
				Kind: model.ErrPermissionDenied, Message: "a web page of another origin may not do this",
				Hint: "behind a reverse proxy, pass the Host header on, or set --web.external-url to the URL that browsers use",
			}
		}
		return next(c)
	}
}

// ownOriginBehindProxy reports whether a request comes from this node's web UI through a proxy that
// rewrites Host. Over plain HTTP, browsers send no Sec-Fetch-Site, so only Origin can tell. Another
// site cannot forge X-Forwarded-Host: that would need a preflight.
func (s *Server) ownOriginBehindProxy(r *http.Request) bool {
	origin, err := url.Parse(r.Header.Get("Origin"))
	if err != nil || origin.Host == "" || r.Header.Get("Sec-Fetch-Site") != "" {
		return false
	}
	forwarded, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Host"), ",")
	external := s.opts.Web.ExternalURL
	return strings.EqualFold(origin.Host, forwarded) ||
		external != nil && origin.Scheme == external.Scheme && strings.EqualFold(origin.Host, strings.TrimSuffix(external.Host, ":80"))
}

// below is path without prefix, or "" if it does not lie below it.
func below(prefix, path string) string {
	rest, ok := strings.CutPrefix(path, prefix)
	if !ok || rest != "" && rest[0] != '/' {
		return ""
	}
	return rest
}

// withPrefix serves paths outside of prefix as if they lay below it.
func withPrefix(prefix string, h http.Handler) http.Handler {
	if prefix == "" {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if below(prefix, r.URL.Path) == "" {
			r = withPath(r, func(path string) string { return prefix + path })
		}
		h.ServeHTTP(w, r)
	})
}

// withPath is r for another path, which change makes of its own.
func withPath(r *http.Request, change func(string) string) *http.Request {
	other, u := *r, *r.URL
	u.Path = change(u.Path)
	if u.RawPath != "" {
		u.RawPath = change(u.RawPath)
	}
	other.URL = &u
	return &other
}

var slashes = regexp.MustCompile("//+")

// withoutSlashes serves paths that have too many slashes, between their parts or at
// their end, as if they had none of these: a client whose base address ends in a slash
// sends alerts to //api/v2/alerts, and not all follow the redirect that Alertmanager
// answers with. Folders, whose links start from their slash, keep it.
func withoutSlashes(prefix string, h http.Handler) http.Handler {
	tidy := func(path string) string {
		path = slashes.ReplaceAllString(path, "/")
		switch short := strings.TrimSuffix(path, "/"); short {
		case "", prefix, prefix + "/debug/pprof":
			return path
		default:
			return short
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path := r.URL.Path; strings.HasSuffix(path, "/") || strings.Contains(path, "//") {
			r = withPath(r, tidy)
		}
		h.ServeHTTP(w, r)
	})
}
