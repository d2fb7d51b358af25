package admin

import (
	"log/slog"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/httpapi/backend"
)

// Path is the base path of the API, below the route prefix.
const Path = "/api/tocsin/v1"

// API serves Tocsin's own API. It is safe for concurrent use.
type API struct {
	svc    *backend.Services
	why    explainer
	logger *slog.Logger
	now    func() time.Time
}

// New returns an API that calls svc. It uses the given clock to decide whether tokens and
// acknowledgements have expired.
func New(svc *backend.Services, logger *slog.Logger, now func() time.Time) *API {
	return &API{svc: svc, why: svc.Why, logger: logger, now: now}
}

// Register adds the routes to g, which must be the echo group for Path. Package access defines the
// role that each route requires.
func (a *API) Register(g *echo.Group) {
	g.GET("/status", a.getStatus, noStore)
	g.GET("/doctor", a.getDoctor, noStore)
	g.GET("/openapi.yaml", a.getOpenAPISpec)

	g.GET("/acks", a.getAcks, noStore)
	g.POST("/acks", a.addAck, noStore)
	g.DELETE("/acks/:id", a.endAck, noStore)
	g.GET("/notes", a.getNotes, noStore)
	g.POST("/notes", a.addNote, noStore)
	g.DELETE("/notes/:id", a.removeNote, noStore)
	g.GET("/rotations", a.getRotations, noStore)
	g.POST("/overrides", a.addOverride, noStore)
	g.DELETE("/overrides/:id", a.endOverride, noStore)
	g.GET("/silences/matchers", a.getSilenceMatchers, noStore)
	g.GET("/why", a.getWhy, noStore)

	g.GET("/config", a.getConfig, noStore)
	g.GET("/config/export", a.exportConfig, noStore)
	g.GET("/config/history", a.getHistory, noStore)
	g.GET("/config/diff", a.getDiff, noStore)
	g.GET("/config/routes", a.getRoutes, noStore)
	g.GET("/config/routes/test", a.testRoutes, noStore)
	g.GET("/config/:rev", a.getVersion, noStore)
	g.POST("/config/check", a.checkConfig, noStore)
	g.POST("/config/plan", a.planConfig, noStore)
	g.POST("/config", a.applyConfig, noStore)
	g.PUT("/config", a.applyConfig, noStore)

	g.GET("/raft/peers", a.listPeers, noStore)
	g.DELETE("/raft/peers/:id", a.removePeer, noStore)
	g.POST("/raft/transfer-leadership", a.transferLeadership, noStore)
	g.POST("/raft/leave", a.leave, noStore)

	g.POST("/raft/join", a.join, noStore)
	g.GET("/raft/tokens", a.getJoinTokens, noStore)
	g.POST("/raft/tokens", a.createJoinToken, noStore)
	g.DELETE("/raft/tokens/:id", a.revokeJoinToken, noStore)
	g.PUT("/raft/join-policy", a.setJoinPolicy, noStore)
	g.GET("/raft/security", a.getSecurity, noStore)
	g.POST("/raft/keys/rotate", a.rotateKeys, noStore)

	g.GET("/audit", a.getAudit, noStore)
	g.GET("/tokens", a.getTokens, noStore)
	g.POST("/tokens", a.createToken, noStore)
	g.DELETE("/tokens/:name", a.revokeToken, noStore)

	g.GET("/deliveries", a.getDeliveries, noStore)
	g.GET(PartnerPath, a.getPartnerReport, noStore)
	g.GET("/ledger", a.getLedger, noStore)

	g.GET("/receivers", a.getReceivers, noStore)
	g.POST("/receivers/:name/test", a.testReceiver, noStore)

	g.GET("/report", a.getReport, noStore)

	g.GET("/snapshot", a.getSnapshot, noStore)
	g.POST(RestorePath, a.restoreSnapshot, noStore)
	g.GET("/snapshot/schedule", a.getSchedule, noStore)
	g.PUT("/snapshot/schedule", a.setSchedule, noStore)

	g.GET("/heartbeats", a.getHeartbeats, noStore)
	g.POST("/heartbeats/:name", a.postHeartbeat, noStore)
	g.POST("/heartbeats/:name/forget", a.forgetHeartbeat, noStore)
}

func noStore(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		c.Response().Header().Set("Cache-Control", "no-store")
		return next(c)
	}
}
