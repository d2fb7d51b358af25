package httpapi

import (
	"net/http"
	"net/http/pprof"

	"github.com/labstack/echo/v4"
)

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
