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

// Server serves all HTTP requests of a node. It is safe for concurrent use.
type Server struct {
	opts    Options
	prefix  string
	echo    *echo.Echo
	metrics *metrics
	// handler serves the network listeners and socketHandler the admin socket. They have separate
	// limits, so a flood from the network cannot lock out an administrator.
	handler, socketHandler http.Handler
	// connLimit limits the connections from the network.
	connLimit     *connLimit
	errorHandlers []errorHandler
	gate          *access.Gate
	door          *intake.Door
	pages         *ui.Pages
	servers       serverSet
}

// errorHandler writes the error responses for all paths below a base path.
type errorHandler struct {
	below string
	fault echo.HTTPErrorHandler
}

// New returns a Server and registers its metrics. It returns ErrOptions if opts is incomplete or
// invalid.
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
	if err := s.addRoutes(); err != nil {
		return nil, fmt.Errorf("create HTTP server: %w", err)
	}
	limit := newGetLimit(opts.Web.GetConcurrency, s.prefix, opts.Registerer)
	s.handler, s.socketHandler = s.chain(limit), s.chain(limit.clone())
	s.connLimit = newConnLimit(opts.Web.MaxConnections)
	return s, nil
}

// Handler returns the handler for network requests. TLS and basic authentication are not part of
// it; Serve adds them.
func (s *Server) Handler() http.Handler { return s.handler }

// chain wraps the router in the middleware that applies to every request. From the outside in: path
// cleaning, metrics, panic recovery, body limits, the timeout, the GET limit, and query limits.
func (s *Server) chain(limit *getLimit) http.Handler {
	h := limitQuery(s.echo)
	h = limit.wrap(h)
	if d := s.opts.Web.Timeout; d > 0 {
		h = http.TimeoutHandler(h, d, fmt.Sprintf("Exceeded configured timeout of %v.\n", d))
	}
	h = newBodyLimits(s.opts.Web.MaxBodyBytes, s.prefix, s.door.Refused).wrap(h)
	return withCleanPath(s.prefix, s.metrics.wrap(s.recoverPanics(h)))
}

func (s *Server) addRoutes() error {
	e := s.echo
	e.HideBanner, e.HidePort = true, true
	e.IPExtractor = echo.ExtractIPDirect()
	e.HTTPErrorHandler = s.handleError
	e.Use(s.metrics.recordRoute)
	if err := s.useOriginChecks(); err != nil {
		return err
	}
	e.Use(s.rejectOptions)
	s.gate = access.NewGate(access.Options{
		Store: s.opts.Keys, WebConfigFile: s.opts.Web.ConfigFile, CookieDomain: s.opts.Web.CookieDomain, Prefix: s.prefix, Posters: s.opts.Posts,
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
		s.routeOutsidePrefix()
	}
	s.metrics.setRoutes(s.prefix, e.Routes())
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
	s.errorHandlers = []errorHandler{
		{"/api/v2", two.Fault}, {admin.Path, own.Fault},
	}
	return nil
}

// routeOutsidePrefix redirects "/" to the route prefix, as Alertmanager does. Nothing else is
// served outside the prefix.
func (s *Server) routeOutsidePrefix() {
	s.echo.GET("/", func(c echo.Context) error { return c.Redirect(http.StatusFound, s.prefix) })
	s.echo.GET(s.prefix, func(c echo.Context) error {
		return c.Redirect(http.StatusMovedPermanently, s.prefix+"/")
	})
}

// handleError writes err in the format of the API that the request belongs to.
func (s *Server) handleError(err error, c echo.Context) {
	if c.Response().Committed {
		return
	}
	path := trimRoutePrefix(s.prefix, c.Request().URL.Path)
	for _, f := range s.errorHandlers {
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
	writePlainError(err, c)
}

// corsMaxAge is how long browsers may cache a preflight response, in seconds.
const corsMaxAge = 600

// useOriginChecks installs the cross-origin rules. Pages whose origin matches Web.CORSOrigin may
// call API v2; other cross-origin requests may not change anything. Clients other than browsers are
// not affected.
func (s *Server) useOriginChecks() error {
	allowed, err := s.opts.Web.origin()
	if err != nil {
		return err
	}
	s.echo.Use(s.rejectCrossOrigin)
	if allowed == nil {
		return nil
	}
	s.echo.Use(middleware.CORSWithConfig(middleware.CORSConfig{
		Skipper:         func(c echo.Context) bool { return !s.isAPIv2(c.Request()) },
		AllowOriginFunc: func(origin string) (bool, error) { return allowed.MatchString(origin), nil },
		AllowMethods:    []string{http.MethodGet, http.MethodPost, http.MethodDelete},
		MaxAge:          corsMaxAge,
	}))
	return nil
}

func (s *Server) isAPIv2(r *http.Request) bool {
	return strings.HasPrefix(trimRoutePrefix(s.prefix, r.URL.Path), "/api/v2/")
}

// rejectCrossOrigin protects against cross-site request forgery. API v2 needs no such check: it
// accepts only JSON, which browsers do not send to another origin without a preflight.
func (s *Server) rejectCrossOrigin(next echo.HandlerFunc) echo.HandlerFunc {
	guard := http.NewCrossOriginProtection()
	return func(c echo.Context) error {
		if r := c.Request(); !s.isAPIv2(r) && guard.Check(r) != nil && !s.isOwnOriginBehindProxy(r) {
			return &model.Error{
				Kind: model.ErrPermissionDenied, Message: "cross-origin request denied",
				Hint: "behind a reverse proxy, pass the Host header on, or set --web.external-url to the URL that browsers use",
			}
		}
		return next(c)
	}
}

// isOwnOriginBehindProxy reports whether a request comes from this node's web UI through a proxy
// that rewrites Host. Over plain HTTP, browsers send no Sec-Fetch-Site, so the check relies on
// Origin. Another site cannot forge X-Forwarded-Host, because that would need a preflight.
func (s *Server) isOwnOriginBehindProxy(r *http.Request) bool {
	origin, err := url.Parse(r.Header.Get("Origin"))
	if err != nil || origin.Host == "" || r.Header.Get("Sec-Fetch-Site") != "" {
		return false
	}
	forwarded, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Host"), ",")
	external := s.opts.Web.ExternalURL
	return strings.EqualFold(origin.Host, forwarded) ||
		external != nil && origin.Scheme == external.Scheme && strings.EqualFold(origin.Host, strings.TrimSuffix(external.Host, ":80"))
}

// trimRoutePrefix returns path without prefix, or "" if path is not below prefix.
func trimRoutePrefix(prefix, path string) string {
	rest, ok := strings.CutPrefix(path, prefix)
	if !ok || rest != "" && rest[0] != '/' {
		return ""
	}
	return rest
}

// withPrefix returns a handler that adds prefix to the paths that lack it.
func withPrefix(prefix string, h http.Handler) http.Handler {
	if prefix == "" {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if trimRoutePrefix(prefix, r.URL.Path) == "" {
			r = withPath(r, func(path string) string { return prefix + path })
		}
		h.ServeHTTP(w, r)
	})
}

// withPath returns a shallow copy of r whose path is rewritten by change.
func withPath(r *http.Request, change func(string) string) *http.Request {
	other, u := *r, *r.URL
	u.Path = change(u.Path)
	if u.RawPath != "" {
		u.RawPath = change(u.RawPath)
	}
	other.URL = &u
	return &other
}

var repeatedSlashes = regexp.MustCompile("//+")

// withCleanPath returns a handler that removes repeated and trailing slashes from the path. A
// client whose base URL ends in a slash posts alerts to //api/v2/alerts, and not every client
// follows the redirect that Alertmanager sends. Index pages keep their trailing slash, because
// their links are relative to it.
func withCleanPath(prefix string, h http.Handler) http.Handler {
	tidy := func(path string) string {
		path = repeatedSlashes.ReplaceAllString(path, "/")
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
