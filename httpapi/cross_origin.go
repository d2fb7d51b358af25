package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/labstack/echo/v4"
	"github.com/labstack/echo/v4/middleware"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// corsMaxAge is how long browsers may cache a preflight response, in seconds.
const corsMaxAge = 600

// useOriginChecks installs the cross-origin rules. Pages whose origin matches Web.CORSOrigin may
// call API v2. All other cross-origin requests are restricted to safe methods, such as GET. The
// rules affect only browsers.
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
// accepts only JSON, which browsers do not send to another origin without a preflight. Nor does an Ack
// link, which ignores cookies. Its page sends no Referer, so browsers send "Origin: null" from there.
func (s *Server) rejectCrossOrigin(next echo.HandlerFunc) echo.HandlerFunc {
	guard := http.NewCrossOriginProtection()
	return func(c echo.Context) error {
		r := c.Request()
		isExempt := s.isAPIv2(r) || trimRoutePrefix(s.prefix, c.Path()) == notify.LinkPath
		if !isExempt && guard.Check(r) != nil && !s.isOwnOriginBehindProxy(r) {
			return &model.Error{
				Kind: model.ErrPermissionDenied, Message: "cross-origin request denied",
				Hint: "behind a reverse proxy, pass the Host header on, or set --web.external-url to the URL that browsers use",
			}
		}
		return next(c)
	}
}

// isOwnOriginBehindProxy reports whether a request comes from this node's web UI through a proxy
// that rewrites Host. Such a request looks cross-origin: over plain HTTP, browsers send no
// Sec-Fetch-Site, so the standard check compares Origin with Host. This function compares Origin
// with X-Forwarded-Host and the external URL instead. Another site cannot forge X-Forwarded-Host,
// because a custom header needs a preflight.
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

// rejectOptions treats OPTIONS below /api/ like any other unsupported method. The CORS middleware
// has already responded to permitted preflight requests.
func (s *Server) rejectOptions(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		r := c.Request()
		if r.Method == http.MethodOptions && strings.HasPrefix(trimRoutePrefix(s.prefix, r.URL.Path), "/api/") {
			if c.Get(echo.ContextKeyHeaderAllow) == nil {
				return echo.ErrNotFound
			}
			return echo.MethodNotAllowedHandler(c)
		}
		return next(c)
	}
}
