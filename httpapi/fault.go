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
	"tocsin/httpapi/answer"
)

// plainFault answers errors outside of the APIs, in the words of the router
// that Alertmanager uses.
func plainFault(err error, c echo.Context) {
	status := http.StatusInternalServerError
	var he *echo.HTTPError
	if errors.As(err, &he) {
		status = he.Code
	}
	text := http.StatusText(status)
	if e, ok := model.AsError(err); ok && access.IsDenied(e) {
		status, text = answer.Status(e.Kind), answer.WithHint(e)
	}
	if status == http.StatusNotFound {
		text = "404 page not found"
	}
	http.Error(c.Response(), text, status)
}

// refuseOptions treats OPTIONS as any other wrong method below /api/; where
// cross-origin calls are allowed, their preflight has been answered before.
func (s *Server) refuseOptions(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		r := c.Request()
		if r.Method == http.MethodOptions && strings.HasPrefix(below(s.prefix, r.URL.Path), "/api/") {
			if c.Get(echo.ContextKeyHeaderAllow) == nil {
				return echo.ErrNotFound
			}
			return echo.MethodNotAllowedHandler(c)
		}
		return next(c)
	}
}

// recover answers 500 where a handler fails by a defect, rather than to drop
// the connection without a word. An answer that has begun is broken off, so that
// its reader does not take it for whole.
func (s *Server) recover(next http.Handler) http.Handler {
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
			s.opts.Logger.LogAttrs(r.Context(), slog.LevelError, "A request failed by a defect of the program",
				slog.String("method", r.Method), slog.String("path", r.URL.Path),
				slog.Any("panic", v), slog.String("stack", string(debug.Stack())))
			if out, ok := w.(*countingWriter); ok && out.written {
				panic(http.ErrAbortHandler)
			}
			http.Error(w, "This request hit a defect of the program; it is in the log.", http.StatusInternalServerError)
		}()
		next.ServeHTTP(w, r)
	})
}

// routeHealth serves what load balancers, supervisors and Prometheus ask.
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

// healthy: the process listens and answers. It says nothing of the cluster: a
// node that is cut off is healthy, it still pages.
func (s *Server) healthy(c echo.Context) error { return text(c, http.StatusOK, "OK") }

// ready: the node can take alerts.
func (s *Server) ready(c echo.Context) error {
	if err := s.opts.Ready(); err != nil {
		return text(c, http.StatusServiceUnavailable, fmt.Sprintf("Not ready: %v.\n", err))
	}
	return text(c, http.StatusOK, "OK")
}

// quorum: the cluster can take writes through this node.
func (s *Server) quorum(c echo.Context) error {
	st := s.opts.Status().Cluster
	leader := st.LeaderName()
	if !st.Quorum.Held {
		r := model.NoQuorum(leader)
		answer.SetRetryAfter(c.Response(), r)
		return text(c, http.StatusServiceUnavailable, r.Error()+"\n")
	}
	return text(c, http.StatusOK, fmt.Sprintf("OK: %s leads, %d of %d voters answer it.\n",
		leader, st.Quorum.Reachable, st.Quorum.Voters))
}

func (s *Server) reload(c echo.Context) error {
	if err := s.opts.Reload(c.Request().Context()); err != nil {
		status := http.StatusInternalServerError
		// Alertmanager responds to every failed reload with 500. A conflict and a missing quorum
		// get their own status, because the file is not at fault.
		if e, ok := model.AsError(err); ok && (e.Temporary() || e.Kind == model.ErrConflict) {
			status, err = answer.Status(e.Kind), e
			answer.SetRetryAfter(c.Response(), e)
		}
		http.Error(c.Response(), fmt.Sprintf("failed to reload config: %s", err), status)
	}
	return nil
}

func text(c echo.Context, status int, s string) error {
	if c.Request().Method == http.MethodHead {
		return c.NoContent(status)
	}
	return c.String(status, s)
}

// routePprof serves Go's profiles where the operator asked for them.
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
	// The index finds a profile by its path, which it expects to begin with
	// /debug/pprof/.
	index := http.StripPrefix(s.prefix, http.HandlerFunc(pprof.Index))
	g.GET("/debug/pprof/*", echo.WrapHandler(index))
}
