package httpapi

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/pprof"
	"runtime/debug"
	"strings"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/respond"
)

// writePlainError writes an error outside the APIs, with the texts of Alertmanager's router.
func writePlainError(err error, c echo.Context) {
	status := http.StatusInternalServerError
	var he *echo.HTTPError
	if errors.As(err, &he) {
		status = he.Code
	}
	text := http.StatusText(status)
	if e, ok := model.AsError(err); ok && access.IsDenied(e) {
		status, text = respond.Status(e.Kind), respond.WithHint(e)
	}
	if status == http.StatusNotFound {
		text = "404 page not found"
	}
	http.Error(c.Response(), text, status)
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

// recoverPanics responds with 500 if a handler panics, instead of dropping the connection. If the
// response has already begun, it is aborted, so that the client does not take it for complete.
func (s *Server) recoverPanics(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			v := recover()
			if v == nil {
				return
			}
			if v == http.ErrAbortHandler {
				panic(v)
			}
			s.metrics.panics.Inc()
			s.opts.Logger.LogAttrs(r.Context(), slog.LevelError, "Panic while serving request",
				slog.String("method", r.Method), slog.String("path", r.URL.Path),
				slog.Any("panic", v), slog.String("stack", string(debug.Stack())))
			if out, ok := w.(*countingWriter); ok && out.written {
				panic(http.ErrAbortHandler)
			}
			http.Error(w, "Internal error. See the node's log.", http.StatusInternalServerError)
		}()
		next.ServeHTTP(w, r)
	})
}

// routeHealth adds the health, reload and metrics endpoints.
func (s *Server) routeHealth(g *echo.Group) {
	for path, h := range map[string]echo.HandlerFunc{
		"/-/healthy": s.healthy, "/-/ready": s.ready, "/-/quorum": s.quorum,
	} {
		g.GET(path, h)
		g.HEAD(path, h)
	}
	g.POST("/-/reload", s.reload)
	if s.opts.Gatherer != nil {
		g.GET("/metrics", echo.WrapHandler(promhttp.InstrumentMetricHandler(s.opts.Registerer,
			promhttp.HandlerFor(s.opts.Gatherer, promhttp.HandlerOpts{}))))
	}
}

// healthy reports that the process is serving. It ignores the cluster: a partitioned node is
// healthy, because it still sends notifications.
func (s *Server) healthy(c echo.Context) error { return writeText(c, http.StatusOK, "OK") }

// ready reports whether the node can accept alerts.
func (s *Server) ready(c echo.Context) error {
	if err := s.opts.Ready(); err != nil {
		return writeText(c, http.StatusServiceUnavailable, fmt.Sprintf("Not ready: %v.\n", err))
	}
	return writeText(c, http.StatusOK, "OK")
}

// quorum reports whether the cluster can accept writes through this node.
func (s *Server) quorum(c echo.Context) error {
	st := s.opts.Status().Cluster
	leader := st.LeaderName()
	if !st.Quorum.Held {
		r := model.NoQuorum(leader)
		respond.SetRetryAfter(c.Response(), r)
		return writeText(c, http.StatusServiceUnavailable, r.Error()+"\n")
	}
	return writeText(c, http.StatusOK, fmt.Sprintf("OK: %s is the leader, %d of %d voters are reachable.\n",
		leader, st.Quorum.Reachable, st.Quorum.Voters))
}

func (s *Server) reload(c echo.Context) error {
	if err := s.opts.Reload(c.Request().Context()); err != nil {
		status := http.StatusInternalServerError
		// Alertmanager responds to every failed reload with 500. A conflict and a missing quorum
		// get their own status, because the file is not at fault.
		if e, ok := model.AsError(err); ok && (e.Temporary() || e.Kind == model.ErrConflict) {
			status, err = respond.Status(e.Kind), e
			respond.SetRetryAfter(c.Response(), e)
		}
		http.Error(c.Response(), fmt.Sprintf("failed to reload config: %s", err), status)
	}
	return nil
}

func writeText(c echo.Context, status int, s string) error {
	if c.Request().Method == http.MethodHead {
		return c.NoContent(status)
	}
	return c.String(status, s)
}

// routePprof adds Go's profiling endpoints if they are enabled.
func (s *Server) routePprof(g *echo.Group) {
	if !s.opts.Web.Pprof {
		return
	}
	for name, h := range map[string]http.HandlerFunc{
		"cmdline": pprof.Cmdline, "profile": pprof.Profile, "symbol": pprof.Symbol, "trace": pprof.Trace,
	} {
		g.GET("/debug/pprof/"+name, echo.WrapHandler(h))
		g.POST("/debug/pprof/"+name, echo.WrapHandler(h))
	}
	// pprof.Index expects the path to begin with /debug/pprof/.
	index := http.StripPrefix(s.prefix, http.HandlerFunc(pprof.Index))
	g.GET("/debug/pprof/*", echo.WrapHandler(index))
}
