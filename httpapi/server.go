package httpapi

import (
	"fmt"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/httpapi/access"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/backend"
	"tocsin/httpapi/ui"
	v2 "tocsin/httpapi/v2"
)

// Server serves all HTTP requests of a node. It is safe for concurrent use.
type Server struct {
	opts    Options
	svc     *backend.Services
	prefix  string
	echo    *echo.Echo
	router  *access.Router
	metrics *metrics
	// handler serves the network listeners and socketHandler the admin socket. They have separate
	// limits, so a flood from the network cannot lock out an administrator.
	handler, socketHandler http.Handler
	// connLimit limits the connections from the network.
	connLimit     *connLimit
	errorHandlers []errorHandler
	gate          *access.Gate
	ui            *ui.UI
	servers       serverSet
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
		svc:     opts.Services,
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
	h = newBodyLimits(s.opts.Web.MaxBodyBytes, s.prefix, s.svc.Ingester.RecordRejected).wrap(h)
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
	e.Use(s.rejectOptions, s.redirectTrailingSlash)
	s.router = access.NewRouter(e)
	s.gate = access.NewGate(access.Options{
		Router: s.router, Store: s.svc.Access, Posters: s.svc.Posters, Teams: s.svc.Teams,
		WebConfigFile: s.opts.Web.ConfigFile, CookieDomain: s.opts.Web.CookieDomain, ExternalURL: s.opts.Web.ExternalURL,
		HasSidecar: s.opts.Web.HasSidecar, Now: s.opts.Now, Logger: s.opts.Logger, Registerer: s.opts.Registerer,
	})
	e.Use(s.gate.Middleware, s.catchUp)

	root := s.router.Group(s.prefix)
	s.routeHealth(root)
	s.routePprof(root)
	if err := s.routeAPIs(root); err != nil {
		return err
	}
	if s.prefix != "" {
		s.routeOutsidePrefix()
	}
	s.metrics.setRoutes(s.prefix, e.Routes())
	return nil
}

func (s *Server) routeAPIs(root *access.Router) error {
	logger, now := s.opts.Logger, s.opts.Now
	var err error
	if s.ui, err = ui.New(s.svc, s.gate, s.prefix, logger, now); err != nil {
		return err
	}
	v2API := v2.New(s.svc, logger, now)
	v2API.Register(root.Group("/api/v2"))
	v1API := &apiV1{svc: s.svc, logger: logger}
	v1API.register(root.Group("/api/v1"))
	adminAPI := admin.New(s.svc, logger, now)
	adminAPI.ListGroups = s.ui.ListGroups
	adminAPI.Register(root.Group(admin.Path))
	s.errorHandlers = []errorHandler{{"/api/v2", v2API.HandleError}, {admin.Path, adminAPI.HandleError}}

	s.ui.Docs = s.opts.Docs
	s.ui.Register(root)
	return nil
}

// routeOutsidePrefix redirects "/" to the route prefix, as Alertmanager does. Nothing else is
// served outside the prefix.
func (s *Server) routeOutsidePrefix() {
	redirect := func(status int, to string) echo.HandlerFunc {
		return func(c echo.Context) error { return redirectWithQuery(c, status, to) }
	}
	// The redirects are public, and their target checks access. A sign-in form here would post to a
	// path outside the prefix, and a browser doesn't send the session cookie to "/".
	policy := access.Policy{Public: true, WebUI: true}
	s.router.Handle("GET /", redirect(http.StatusFound, s.prefix), policy)
	s.router.Handle("GET "+s.prefix, redirect(http.StatusMovedPermanently, s.prefix+"/"), policy)
}
